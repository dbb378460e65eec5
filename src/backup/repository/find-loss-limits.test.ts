import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type HeaderFields, publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";

const rollup: HeaderFields = [["Nats-Rollup", "sub"]];

/** What programs do to one stream. */
function clientOf({ server: { nc, session } }: RepositoryStory, name: string) {
  const chunksOf = new Map<string, string>();
  const purge = (request: object = {}): Promise<unknown> => session.api.request(`STREAM.PURGE.${name}`, request);
  /** A "#" in the subject becomes the number of the message. */
  const send = (subject: string, count = 1, bytes = 100, headers?: HeaderFields): Promise<unknown> => {
    const payload = new Uint8Array(bytes);
    const subjects = Array.from({ length: count }, (_, index) => `${name}.${subject.replace("#", String(index))}`);
    return publishAll(
      nc,
      subjects.map((one) => ({ subject: one, payload, ...(headers && { headers }) })),
    );
  };
  /** The steps of an object store's client. Without chunks, it deletes the object. */
  const put = async (object: string, chunks = 3): Promise<void> => {
    const old = chunksOf.get(object);
    const next = `C.${randomUUID()}`;
    chunksOf.set(object, next);
    await send(next, chunks);
    await send(`M.${object}`, 1, 100, rollup);
    if (old) await purge({ filter: `${name}.${old}` });
  };
  return { name, purge, send, put };
}

type Step = (client: ReturnType<typeof clientOf>) => Promise<unknown>;
const steps =
  (...all: readonly Step[]): Step =>
  async (client) => {
    for (const step of all) await step(client);
  };
const send =
  (...given: Parameters<Parameters<Step>[0]["send"]>): Step =>
  (client) =>
    client.send(...given);
const purge =
  (subject?: string, keep?: number): Step =>
  (client) =>
    client.purge({ filter: subject && `${client.name}.${subject}`, keep });
const put = (...objects: readonly string[]): Step =>
  steps(
    ...objects.map(
      (one): Step =>
        (client) =>
          client.put(one),
    ),
  );

interface Case {
  readonly config: object;
  readonly fill: Step;
  /** Ordinary use, and then a purge that hides behind it. */
  readonly use: Step;
  readonly lose: Step;
}

const bucket = { max_msgs_per_subject: 5, allow_rollup_hdrs: true, discard: "new" };
const objects = { allow_rollup_hdrs: true, discard: "new" };
const rename: Step = steps(send("M.z", 1, 100, rollup), purge("M.c"));
const cases: Readonly<Record<string, Case>> = {
  ROOMY: {
    config: { max_bytes: 40_000 },
    fill: send("a", 250),
    use: send("a", 10),
    lose: steps(purge(undefined, 160), send("a")),
  },
  FULL: {
    config: { max_bytes: 30_000 },
    fill: send("a", 250),
    use: steps(send("b", 1, 9_000), send("b", 40)),
    lose: steps(purge(undefined, 70), send("a", 5)),
  },
  // A large message comes and goes between two backups.
  TURNED: {
    config: { max_bytes: 30_000, storage: "memory" },
    fill: send("a", 250),
    use: steps(send("b", 1, 12_000), send("a", 150)),
    lose: steps(send("a", 20), purge()),
  },
  COUNTED: {
    config: { max_msgs: 100 },
    fill: send("a", 100),
    use: steps(send("b", 30), send("a", 30)),
    lose: steps(purge("b"), send("a", 40)),
  },
  KV_beat: {
    config: { ...bucket, max_msgs_per_subject: 1 },
    fill: send("k.#", 100),
    use: send("k.#", 60),
    lose: steps(purge(undefined, 60), send("beat", 200)),
  },
  KV_history: {
    config: bucket,
    fill: steps(...Array.from({ length: 5 }, () => send("k.#", 20))),
    use: steps(send("k.#", 20), send("k.#", 8, 0, rollup)),
    lose: steps(purge(undefined, 40), send("new.#", 10)),
  },
  EVENTS: {
    config: { allow_rollup_hdrs: true },
    fill: steps(send("a", 50), send("b", 50)),
    use: send("a", 1, 100, rollup),
    lose: steps(purge("b"), send("c")),
  },
  OBJ_one: { config: objects, fill: put("a"), use: put("a", "a"), lose: steps(purge(), put("b")) },
  OBJ_many: {
    config: objects,
    fill: put("a", "b", "c", "d"),
    use: steps(put("a"), (one) => one.put("b", 0), rename),
    lose: steps(purge(), put("a", "e", "f", "g", "h")),
  },
  OBJ_chunks: { config: objects, fill: put("a", "b"), use: put("c"), lose: steps(purge("C.>"), put("d")) },
};

/** Backs up with a key that reads no messages, and returns the streams that it reports. */
async function backupHost(story: RepositoryStory): Promise<() => Promise<readonly string[]>> {
  const { identity, recipient } = await newKeyPair();
  await story.repository.keyRing.add({ recipients: [recipient] }, { messages: false });
  const repository = await Repository.open(story.store, { identities: [identity as string] });
  return async () => (await story.backUp(repository)).snapshot.unexpected.map(({ stream }) => stream).sort();
}

describe("a purge of a stream whose limits remove messages too", () => {
  for (const version of testedVersions(["2.15"], "2.9")) {
    it(`RP-45: is told from sizes, counts, subjects and rollups, on ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const reported = await backupHost(story);
      const clients = Object.entries(cases).map(([name, one]) => ({ ...one, client: clientOf(story, name) }));
      for (const { client, config } of clients) {
        await createStream(story.server.nc, { name: client.name, subjects: [`${client.name}.>`], ...config });
      }
      for (const step of ["fill", "use", "lose"] as const) {
        for (const one of clients) await one[step](one.client);
        assert.deepEqual(await reported(), step === "lose" ? Object.keys(cases).sort() : [], step);
      }
    });
  }

  it("RP-45: is told from the times of messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    const reported = await backupHost(story);
    const clients = ["PURGED", "STEADY"].map((name) => clientOf(story, name));
    for (const { name } of clients) await createStream(nc, { name, subjects: [`${name}.>`], max_age: 3_600e9 });
    for (const client of clients) await client.send("old", 40);
    const old = Date.now();
    await sleep(4_000);
    for (const client of clients) await steps(send("young", 100), send("other", 20))(client);
    await reported();
    await clients[0]?.purge({ filter: "PURGED.young" });
    const asked = Date.now();
    // The limit is set only now, so that a slow first backup does not let the young messages expire.
    for (const { name } of clients) {
      const { config } = await session.api.streamInfo(name);
      const age = (Date.now() - old) * 1e6;
      await session.api.request(`STREAM.UPDATE.${name}`, { ...config, max_age: age, duplicate_window: age });
    }
    const found = await reported();
    // On a very slow machine, the purged messages would have expired by now.
    if (Date.now() - asked < 2_000) assert.deepEqual(found, ["PURGED"]);
    else assert.ok(!found.includes("STEADY"));
  });
});
