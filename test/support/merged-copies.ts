import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../src/errors.ts";
import type { StreamConfig } from "../../src/jetstream/api-types.ts";
import { differingSequence } from "../../src/jetstream/copies/compare-mirror.ts";
import type { StreamRestoreResult } from "../../src/restore/restore-streams.ts";
import { type CopiedOrders, numbered } from "./copied-orders.ts";

const old = numbered("old", 20);
const lost = numbered("lost", 10);
const fresh = numbered("new", 15);
const later = numbered("later", 3);

/** Merges, and demands that no stream fails. */
async function merge(
  site: CopiedOrders,
  streams: readonly string[],
  options: Parameters<CopiedOrders["restore"]>[1] = {},
): Promise<Map<string, StreamRestoreResult>> {
  const results = await site.restore(streams, { ifExists: "merge", repository: site.repository, ...options });
  for (const result of results) if ("error" in result) assert.fail(result.error);
  return new Map(results.map((result) => [result.stream, result]));
}

async function assertAgrees({ session: { api } }: CopiedOrders, name: string, originName: string): Promise<void> {
  const mirror = await api.streamInfo(name);
  const origin = await api.streamInfo(originName);
  assert.equal(mirror.state.last_seq, origin.state.last_seq);
  assert.equal(await differingSequence(api, { mirror, origin }, 128), undefined);
}

/** "Everything was lost, and the applications have made their streams again." Returns the streams' names. */
async function loseEverything(site: CopiedOrders, name: string): Promise<string[]> {
  const streams: Record<string, Partial<StreamConfig>> = {
    [name]: {},
    [`${name}_MIRROR`]: { mirror: { name } },
    [`${name}_TOTALS`]: { sources: [{ name }] },
  };
  const fill = async (payloads: readonly string[]): Promise<void> => {
    for (const [stream, config] of Object.entries(streams)) await site.create(stream, config);
    await site.publish(`${name}.a`, payloads);
    for (const stream of Object.keys(streams)) await site.holds(stream, payloads);
  };
  await fill(old);
  await site.backUp();
  for (const stream of Object.keys(streams).reverse()) await site.session.api.deleteStream(stream);
  await fill(fresh);
  // Only the copies have the first new messages.
  await site.session.api.request(`STREAM.PURGE.${name}`, { seq: 4 });
  return Object.keys(streams);
}

async function assertAllBack(site: CopiedOrders, name: string): Promise<void> {
  await site.publish(`${name}.a`, later);
  await site.holds(name, [...old, ...fresh.slice(3), ...later]);
  for (const copy of ["MIRROR", "TOTALS"]) await site.holds(`${name}_${copy}`, [...old, ...fresh, ...later]);
  await assertAgrees(site, `${name}_MIRROR`, name);
}

/** Merges of streams that copy from each other, by title. Each has streams of its own. */
export const mergedCopies = {
  "takes what a purge left only in a mirror, from those that keep the subjects": async (site) => {
    await site.create("P");
    await site.create("P_A_RENAMED", { mirror: { name: "P", subject_transforms: [{ src: "P.>", dest: "Q.>" }] } });
    await site.create("P_FILTERED", { mirror: { name: "P", filter_subject: "P.b" } });
    await site.create("P_TOTALS", { sources: [{ name: "P" }] });
    await site.publish("P.a", old);
    await site.backUp();
    await site.publish("P.a", lost.slice(0, 4));
    await site.publish("P.b", lost.slice(4));
    await site.holds("P_FILTERED", lost.slice(4));
    for (const copy of ["P_A_RENAMED", "P_TOTALS"]) await site.holds(copy, [...old, ...lost]);
    await site.session.api.request("STREAM.PURGE.P");
    await site.publish("P.a", fresh);
    const plan = (await merge(site, ["P"])).get("P")?.plan;
    assert.deepEqual(plan?.merge?.fromCopies, [{ stream: "P_FILTERED", messages: 6 }]);
    await site.publish("P.a", later);
    await site.holds("P", [...old, ...lost.slice(4), ...fresh, ...later]);
    await site.holds("P_TOTALS", [...old, ...lost, ...fresh, ...later]);
  },

  "puts the messages of a stream that was created again after all that its copies have seen": async (site) => {
    const { api } = site.session;
    await site.create("R");
    await site.create("R_MIRROR", { mirror: { name: "R" } });
    await site.create("R_TOTALS", { sources: [{ name: "R" }] });
    await site.publish("R.a", old);
    await site.backUp();
    await site.publish("R.a", lost);
    for (const copy of ["R_MIRROR", "R_TOTALS"]) await site.holds(copy, [...old, ...lost]);
    await api.deleteStream("R");
    await site.create("R");
    await site.publish("R.a", fresh);
    // On 2.15 the source starts again with the new stream. Earlier servers wait for sequence 31.
    if (api.serverVersion.minor >= 15) await site.holds("R_TOTALS", [...old, ...lost, ...fresh]);
    const plan = (await merge(site, ["R"])).get("R")?.plan;
    assert.deepEqual(plan?.merge?.renumbered, { messages: 15, firstSequence: 31, lastSequence: 45, by: 30 });
    await site.publish("R.a", later);
    for (const stream of ["R", "R_MIRROR", "R_TOTALS"]) await site.holds(stream, [...old, ...lost, ...fresh, ...later]);
    assert.equal((await merge(site, ["R"])).get("R")?.status, "skipped");
  },

  "takes what a mirror has of a stream that is gone, up to the moment that is asked for": async (site) => {
    await site.create("D");
    await site.create("D_MIRROR", { mirror: { name: "D" } });
    await site.publish("D.a", old);
    await site.backUp();
    await site.publish("D.a", lost);
    await sleep(5);
    const moment = new Date().toISOString();
    await sleep(5);
    await site.publish("D.a", fresh);
    await site.holds("D_MIRROR", [...old, ...lost, ...fresh]);
    await site.session.api.deleteStream("D");
    const then = (await merge(site, ["D"], { snapshot: moment, dryRun: true })).get("D")?.plan;
    assert.deepEqual([then?.merge?.returning.messages, then?.expected.streamLastSequence], [30, 45]);
    await merge(site, ["D"]);
    await site.holds("D", [...old, ...lost, ...fresh]);
  },

  "fixes a mirror that holds both histories of its origin": async (site) => {
    const many = numbered("new", 40);
    await site.create("B");
    await site.create("B_MIRROR", { mirror: { name: "B" } });
    await site.publish("B.a", old);
    await site.holds("B_MIRROR", old);
    await site.backUp();
    await site.publish("B.a", lost);
    await site.holds("B_MIRROR", [...old, ...lost]);
    await site.session.api.deleteStream("B");
    await site.create("B");
    await site.publish("B.a", many);
    await site.holds("B_MIRROR", [...old, ...lost, ...many.slice(30)]);
    const alone = (await merge(site, ["B"], { dryRun: true })).get("B")?.plan;
    assert.deepEqual([alone?.merge?.returning.messages, alone?.copies?.[0]?.getsAgain], [30, true]);
    await merge(site, ["B", "B_MIRROR"]);
    await site.publish("B.a", later);
    for (const stream of ["B", "B_MIRROR"]) await site.holds(stream, [...old, ...lost, ...many, ...later]);
    await assertAgrees(site, "B_MIRROR", "B");
  },

  "gives copies that were created again with their origin each message once": async (site) => {
    const streams = await loseEverything(site, "E");
    const [alone] = await site.restore(["E_MIRROR"], { ifExists: "merge", repository: site.repository });
    assert.match(
      alone && "error" in alone ? `${alone.error.hint}` : "",
      /Merge the mirror and its origin stream together/,
    );
    await merge(site, streams);
    await assertAllBack(site, "E");
    const again = await merge(site, streams);
    assert.deepEqual(new Set([...again.values()].map(({ status }) => status)), new Set(["skipped"]));
  },

  "renumbers a mirror whose origin was merged without it, before and after it has copied again": async (site) => {
    const { api } = site.session;
    const mirrors = ["L_AT_ONCE", "L_LATER"];
    const fill = async (payloads: readonly string[]): Promise<void> => {
      await site.create("L");
      for (const name of mirrors) await site.create(name, { mirror: { name: "L" } });
      await site.publish("L.a", payloads);
      await site.create("L_RENAMED", { mirror: { name: "L", subject_transforms: [{ src: "L.>", dest: "M.>" }] } });
      for (const name of [...mirrors, "L_RENAMED"]) await site.holds(name, payloads);
    };
    await fill(old);
    await site.backUp();
    for (const name of [...mirrors, "L_RENAMED", "L"]) await api.deleteStream(name);
    await fill(fresh);
    await merge(site, ["L"]);
    await merge(site, ["L_AT_ONCE", "L_RENAMED"]);
    await site.publish("L.a", later);
    await site.holds("L_LATER", [...fresh, ...old.slice(fresh.length), ...fresh, ...later]);
    const plan = (await merge(site, ["L_LATER"])).get("L_LATER")?.plan;
    assert.match(plan?.warnings.join("\n") ?? "", /has stored 15 messages twice/);
    await site.holds("L_RENAMED", [...old, ...fresh, ...later]);
    for (const name of mirrors) {
      await site.holds(name, [...old, ...fresh, ...later]);
      await assertAgrees(site, name, "L");
      assert.equal((await merge(site, [name])).get(name)?.status, "skipped");
    }
  },

  "restores a mirror that was rolled back with its origin and has copied nothing since": async (site) => {
    await site.create("W");
    await site.create("W_MIRROR", { mirror: { name: "W" } });
    await site.publish("W.a", old);
    await site.holds("W_MIRROR", old);
    await site.backUp();
    const earlier = new Date().toISOString();
    await site.publish("W.a", lost);
    await site.holds("W_MIRROR", [...old, ...lost]);
    await site.backUp();
    for (const name of ["W_MIRROR", "W"]) await site.session.api.deleteStream(name);
    await site.restore(["W", "W_MIRROR"], { snapshot: earlier });
    await site.holds("W_MIRROR", old);
    await merge(site, ["W", "W_MIRROR"]);
    for (const name of ["W", "W_MIRROR"]) await site.holds(name, [...old, ...lost]);
  },

  "goes on after a run that stopped between an origin and its copies": async (site) => {
    const streams = await loseEverything(site, "K");
    const results = await site.restore(streams, {
      ifExists: "merge",
      repository: site.repository,
      onEvent: (event) => {
        if (event.kind === "sending" && event.stream !== "K")
          throw new RelightError("CANCELLED", "stopped by the test");
      },
    });
    assert.deepEqual(
      results.map(({ status }) => status),
      ["restored", "failed", "failed"],
    );
    await merge(site, streams);
    await assertAllBack(site, "K");
  },

  "leaves room for what a new stream gets between the plan and the swap": async (site) => {
    const many = numbered("new", 50);
    await site.create("G");
    await site.publish("G.a", old);
    await site.backUp();
    await site.session.api.deleteStream("G");
    await site.create("G");
    await site.create("G_MIRROR", { mirror: { name: "G" } });
    await site.publish("G.a", many.slice(0, 5));
    const agree = async (): Promise<boolean> => {
      await site.publish("G.a", many.slice(5));
      await site.holds("G_MIRROR", many);
      return true;
    };
    const plan = (await merge(site, ["G"], { agree })).get("G")?.plan;
    assert.deepEqual(plan?.merge?.renumbered, { messages: 50, firstSequence: 51, lastSequence: 100, by: 50 });
    assert.match(
      plan?.warnings.join("\n") ?? "",
      /mirror "G_MIRROR" .* resume at sequence 51 and store some messages twice/,
    );
    await site.holds("G", [...old, ...many]);
  },

  "undoes the loss of a mirror or an aggregate alone": async (site) => {
    const { api } = site.session;
    const copies = { A_MIRROR: { mirror: { name: "A" } }, A_TOTALS: { sources: [{ name: "A" }] } };
    await site.create("A");
    for (const [name, config] of Object.entries(copies)) await site.create(name, config);
    await site.publish("A.a", old);
    for (const name of Object.keys(copies)) await site.holds(name, old);
    await site.backUp();
    await api.request("STREAM.PURGE.A", { seq: 11 });
    await site.publish("A.a", fresh);
    for (const [name, config] of Object.entries(copies)) {
      await api.deleteStream(name);
      await site.create(name, config);
      await site.holds(name, [...old.slice(10), ...fresh]);
    }
    await merge(site, Object.keys(copies));
    for (const name of Object.keys(copies)) await site.holds(name, [...old, ...fresh]);
    await site.backUp();
    for (const name of Object.keys(copies)) await api.request(`STREAM.PURGE.${name}`);
    await merge(site, Object.keys(copies));
    await site.publish("A.a", later);
    for (const name of Object.keys(copies)) await site.holds(name, [...old, ...fresh, ...later]);
  },
} satisfies Record<string, (site: CopiedOrders) => Promise<void>>;
