import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { recordSite, writeEmptyBackups } from "../../../test/support/restore-targets.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import { Repository } from "../../repository/repository.ts";
import type { ClusterSession } from "./cluster-session.ts";
import { siteOfCluster } from "./site-of-cluster.ts";

const emptyStore = new MemoryStore();
const emptyRepository = await Repository.init(emptyStore, undefined);

function connectedTo(name: string, id = `id-${name}`, host = name): ClusterSession {
  const system = { info: { server_id: id, server_name: name }, getServer: () => `${host}.invalid:4222` };
  return { system } as ClusterSession;
}

/** Backs up the sites prod and lab. The returned function names the site of a cluster, and checks that this writes nothing. */
async function twoSites(labFields: Partial<KnownSite> = {}) {
  const store = new MemoryStore(emptyStore);
  const whole = emptyRepository.through(store);
  for (const site of [await recordSite(whole, 1, "prod"), await recordSite(whole, 2, "lab", labFields)])
    await writeEmptyBackups(whole.ofSite(site), { "APP/S": {} });
  const objects = await store.list("");
  return async (session: ClusterSession, name?: string): Promise<string | undefined> => {
    const { site } = await siteOfCluster({}, whole, session, name);
    assert.deepEqual(await store.list(""), objects);
    return site?.name;
  };
}

it("finds the site of a known, restarted or unseen server", async () => {
  const findSite = await twoSites();
  assert.equal(await findSite(connectedTo("prod")), "prod");
  assert.equal(await findSite(connectedTo("lab", "restarted")), "lab");
  assert.equal(await findSite(connectedTo("lab", "unseen", "elsewhere")), "lab");
});

it("refuses the backups of other sites, and a wrong site name", async () => {
  const findSite = await twoSites();
  await assert.rejects(findSite(connectedTo("third")), { code: "SITE_MISMATCH" });
  await assert.rejects(findSite(connectedTo("lab"), "prod"), { code: "SITE_MISMATCH" });
  await assert.rejects(findSite(connectedTo("lab"), "typo"), { code: "SITE_NOT_FOUND" });
});

it("accepts any cluster if the repository is empty", async () => {
  assert.equal((await siteOfCluster({}, emptyRepository, connectedTo("third"), undefined)).site?.name, "third");
});

it("refuses a claimant, and also the claimed site if both were backed up as that site", async () => {
  const question = { kind: "claim", site: "prod", since: hoursAgo(2) } as const;
  const findClaimed = await twoSites({ question });
  await assert.rejects(findClaimed(connectedTo("lab")), { code: "SITE_UNDECIDED" });
  assert.equal(await findClaimed(connectedTo("prod")), "prod");
  const findDisplaced = await twoSites({ question: { ...question, displacedAt: hoursAgo(3) } });
  await assert.rejects(findDisplaced(connectedTo("prod")), { code: "SITE_UNDECIDED" });
});

it("refuses servers that return after others have replaced them", async () => {
  const stayOf = (id: string, age: number) => ({
    since: hoursAgo(age),
    servers: [{ id, name: "lab", addresses: [`${id}.invalid:4222`] }],
  });
  const findSite = await twoSites({ stays: [stayOf("old", 99), stayOf("new", 50)] });
  await assert.rejects(findSite(connectedTo("lab", "old", "old")), { code: "SITE_UNDECIDED" });
});
