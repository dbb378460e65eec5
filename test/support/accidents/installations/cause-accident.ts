import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { askLeader } from "../../ask-leader.ts";
import { eventually } from "../../eventually.ts";
import { jsRequest } from "../../js-request.ts";
import type { Tenant } from "./installation.ts";
import { consumerName, overwrittenKey, type Scene } from "./scene.ts";

/** What an accident leaves for the recovery to do. The lists hold payloads. */
export interface Damage {
  /** The victim stream must have these afterwards, in this order. */
  readonly required: readonly string[];
  /** No backup has these, but a mirror may return them to the victim stream. */
  readonly optional: readonly string[];
  /** All copies had these before the accident. */
  readonly copied: readonly string[];
  /** The tenants whose streams were all on the lost disk. */
  readonly wipedTenants: readonly Tenant[];
  /** A time just before the accident; RFC 3339. */
  readonly before: string;
}

/** Publishes messages that reach the copies but no backup, and then causes the cell's accident. */
export async function causeAccident(scene: Scene): Promise<Damage> {
  const { stream, backedUp } = scene;
  const { victim, decoys } = scene.installation;
  const beforeLate = await markTime();
  const late = await scene.publish(victim, "late", 5);
  await scene.waitForCopies(late);
  const copied = [...backedUp, ...late];
  const damage = { required: backedUp, optional: late, copied, wipedTenants: [], before: await markTime() };
  switch (scene.cell.accident) {
    case "purge":
      await jsRequest(victim.connection, `STREAM.PURGE.${stream}`);
      return { ...damage, required: [...backedUp, ...(await scene.publish(victim, "new", 3))] };
    case "deletion":
      await jsRequest(victim.connection, `STREAM.DELETE.${stream}`);
      return damage;
    case "key": {
      const overwrite = await scene.publish(victim, "bad", 1, overwrittenKey);
      return { ...damage, required: [...copied, ...overwrite, ...backedUp.slice(0, 1)], optional: [] };
    }
    case "consumer":
      await jsRequest(victim.connection, `CONSUMER.DELETE.${stream}.${consumerName}`);
      await scene.createConsumer(victim);
      return { ...damage, required: copied, optional: [] };
    case "replacement":
      // The late messages are the accident: the operator wants the stream without them.
      return { ...damage, optional: [], before: beforeLate };
    case "disk": {
      const wipedTenants = await loseDisk(scene);
      // A cluster creates the stream again by itself. Elsewhere the application does that.
      if (!scene.installation.isClustered) await eventually(() => scene.createStream(victim));
      for (const decoy of decoys) if (!decoy.isBackedUp) await scene.populate(decoy);
      return { ...damage, wipedTenants, required: [...backedUp, ...(await scene.publish(victim, "new", 3))] };
    }
  }
}

/** A time that lies strictly between the messages before and after this call, although it has only milliseconds. */
async function markTime(): Promise<string> {
  await sleep(5);
  const time = new Date().toISOString();
  await sleep(5);
  return time;
}

/** Restarts the victim stream's server with an empty store. Returns the tenants that had no other server. */
async function loseDisk({ installation, stream }: Scene): Promise<readonly Tenant[]> {
  const { victim, decoys, subscribers, isClustered } = installation;
  const { info } = await askLeader(victim.connection, stream);
  const server = victim.servers.find(({ name }) => !isClustered || name === info.cluster?.leader);
  if (!server) throw new Error(`${stream} is not in the region in which it was created`);
  await server.kill();
  await rm(server.storeDirectory, { recursive: true });
  await server.launch();
  const tenants = [victim, ...decoys];
  for (const { connection } of tenants)
    await eventually(() => jsRequest(connection, "INFO", undefined, { timeout: 1_000 }), 250);
  for (const { tenant, external } of subscribers) {
    const isLeafLink = external?.api.startsWith("$JS.");
    if (isLeafLink) await eventually(() => jsRequest(tenant.connection, `${external?.api}.INFO`), 250);
  }
  return isClustered ? [] : tenants.filter(({ servers }) => servers.includes(server));
}
