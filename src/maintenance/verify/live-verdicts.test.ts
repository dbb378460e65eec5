import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { apiFailure, ReadableServer } from "../../../test/support/readable-server.ts";
import type { SiteSource } from "../../backup/repository/site-accounts.ts";
import { RelightError } from "../../errors.ts";
import type { SiteSurvey } from "../../jetstream/accounts/site.ts";
import { readSuspects } from "../../repository/reports/differences.ts";
import { changedStore } from "../../repository/store/guarded-store.ts";
import { type CompareLiveOptions, compareLive, type LiveStream } from "./compare-live.ts";

type Change = (scene: BackupScene) => unknown;

/** Backs up the stream S with ten messages, makes a change, and compares. */
async function compareAfter(change: Change, options: Partial<CompareLiveOptions> = {}): Promise<readonly LiveStream[]> {
  using scene = await BackupScene.start();
  await change(scene);
  return await compareLive(scene.repository, scene.sessions, { share: 1, ...options });
}

/** Also checks that exactly the failed verdicts have a reason. */
function verdictsOf(streams: readonly LiveStream[]): string {
  for (const { verdict, problems } of streams) assert.equal(problems.length === 0, ["ok", "new"].includes(verdict));
  return streams.map(({ stream, verdict }) => `${stream} ${verdict}`).join(", ");
}

/** The server lists the name of S, and the stream does not respond. */
const silence: Change = ({ server }) => {
  server.onRequest = (subject) => {
    if (subject === "STREAM.LIST") return { total: 1, streams: [], missing: ["S"] };
    return subject === "STREAM.INFO.S" ? apiFailure(500, 10118) : undefined;
  };
};

const changeFirstMessage: Change = ({ server }) => {
  server.stream("S").messages[0]!.data = btoa("changed");
};

/** Puts a change far enough from the end that the continuity check does not see it. */
async function growAndBackUp(scene: BackupScene): Promise<void> {
  scene.server.publish("S", 20);
  await scene.backUp();
}

const damage: Change = async (scene) => {
  await growAndBackUp(scene);
  changeFirstMessage(scene);
};

/** Replaces parts of the responses to STREAM.INFO. */
function reportInfo({ server }: BackupScene, changes: object, state: object = {}): void {
  const info = server.streamInfo("S");
  server.onRequest = (subject) =>
    subject === "STREAM.INFO.S" ? { ...info, ...changes, state: { ...info.state, ...state } } : undefined;
}

decisionTable("the verdict on a live stream", async (change: Change) => verdictsOf(await compareAfter(change)), {
  "is ok if it is unchanged": [() => {}, "APP/S ok"],
  "is unproven if it does not respond": [silence, "APP/S unproven"],
  "is unproven if its messages cannot be read": [
    ({ server }) => {
      server.onRequest = (subject) => (subject === "STREAM.MSG.GET.S" ? apiFailure(500, 10051) : undefined);
    },
    "APP/S unproven",
  ],
  "is unproven if it has too many deleted messages to list": [
    (scene) => reportInfo(scene, {}, { last_seq: 2_000_000 }),
    "APP/S unproven",
  ],
  "is unproven if the last backup left it out": [
    async (scene) => {
      scene.server.create("A");
      await scene.backUp({ exclude: ["A"] });
    },
    "APP/A unproven, APP/S ok",
  ],
  "is new if it was created after the last backup": [({ server }) => server.create("T"), "APP/S ok, APP/T new"],
  "is diverged if it was deleted": [({ server }) => server.streams.clear(), "APP/S diverged"],
  "is diverged if it was recreated with as many messages": [({ server }) => server.create("S"), "APP/S diverged"],
  "is diverged if it was rolled back": [
    ({ server }) => {
      server.stream("S").messages.pop();
      server.stream("S").lastSequence--;
    },
    "APP/S diverged",
  ],
  "is damaged if an old message has changed": [damage, "APP/S damaged"],
  "is damaged if the server lists a message and does not return it": [
    async (scene) => {
      await growAndBackUp(scene);
      reportInfo(scene, {});
      scene.server.stream("S").messages.splice(2, 1);
    },
    "APP/S damaged",
  ],
  "is ok if a message is deleted during the comparison": [
    async (scene) => {
      await growAndBackUp(scene);
      scene.server.onRequest = (subject) => {
        if (subject === "STREAM.MSG.GET.S" && scene.server.stream("S").messages.length === 30)
          scene.server.purge("S", 1);
      };
    },
    "APP/S ok",
  ],
  "is damaged if a deleted message has reappeared": [
    async (scene) => {
      const deleted = scene.server.stream("S").messages.shift()!;
      await growAndBackUp(scene);
      scene.server.stream("S").messages.unshift(deleted);
    },
    "APP/S damaged",
  ],
  "is damaged if its backup is corrupt": [
    async (scene) => {
      for (const { name } of await scene.store.list("packs/")) await scene.corruptPack(name.slice("packs/".length));
    },
    "APP/S damaged",
  ],
  "is damaged if its backup is missing": [
    async ({ store }) => {
      for (const { name } of await store.list("packs/")) await store.delete(name);
    },
    "APP/S damaged",
  ],
  "is left out if a backup has already reported its deletion": [
    async (scene) => {
      scene.server.streams.clear();
      await scene.backUp();
    },
    "",
  ],
});

describe("a comparison with the live streams", () => {
  it("counts new and removed messages, and lists changed settings, without failing", async () => {
    const [result] = await compareAfter(({ server }) => {
      server.publish("S", 3);
      server.purge("S", 2);
      server.stream("S").config = { ...server.stream("S").config, description: "new" };
    });
    const { verdict, newer, removed, config, consumers } = result ?? assert.fail();
    assert.deepEqual([verdict, newer, [...removed], config.length, consumers], ["ok", 3, [[1, 2]], 1, []]);
  });

  it("reports no changes for a stream that it could not compare", async () => {
    const [result] = await compareAfter((scene) => reportInfo(scene, {}, { last_seq: 2_000_000 }));
    const { problems, newer, removed, config, consumers } = result ?? assert.fail();
    assert.match(problems.join(), /too many deleted messages to compare/);
    assert.deepEqual([newer, removed.count, config, consumers], [0, 0, [], []]);
  });

  it("does not take the streams of another account for deleted", async () => {
    using scene = await BackupScene.start();
    assert.deepEqual(await compareLive(scene.repository, [new ReadableServer("BANK").session], { share: 1 }), []);
  });

  it("lists a consumer only if it has moved back", async () => {
    using scene = await BackupScene.start();
    const { server } = scene;
    const [idle] = (await server.session.api.consumers("S")).consumers;
    const moveTo = (stream_seq: number): void => {
      const position = { stream_seq, consumer_seq: stream_seq };
      const ephemeral = { ...idle, name: `ephemeral${stream_seq}`, config: {} };
      const consumers = [{ ...idle, delivered: position, ack_floor: position }, ephemeral];
      server.onRequest = (subject) => (subject === "CONSUMER.LIST.S" ? { total: 2, consumers } : undefined);
    };
    moveTo(5);
    await scene.backUp();
    for (const [position, listed] of [
      [6, 0],
      [5, 0],
      [4, 1],
    ] as const) {
      moveTo(position);
      const [result] = await compareLive(scene.repository, scene.sessions, { share: 0 });
      assert.equal(result?.consumers.length, listed);
    }
  });

  it("skips excluded streams, whatever their state", async () => {
    for (const change of [silence, damage, ({ server }: BackupScene) => server.streams.clear()])
      assert.deepEqual(await compareAfter(change, { exclude: ["other", "S"] }), []);
  });

  it("reads the share of the messages that was asked for", async () => {
    assert.equal(verdictsOf(await compareAfter(damage, { share: 0 })), "APP/S ok");
    assert.equal(verdictsOf(await compareAfter(damage, { share: 1 - Number.EPSILON })), "APP/S damaged");
  });

  it("reports its progress and each result", async () => {
    const events: unknown[] = [];
    await compareAfter(() => {}, {
      onMessages: (...progress) => events.push(progress),
      onResult: ({ verdict }) => events.push(verdict),
    });
    assert.deepEqual(events.slice(-2), [["APP/S", 10, 10], "ok"]);
  });

  it("has no verdict after a cancellation", async () => {
    const abort = new AbortController();
    const cancelWhileReading: Change = ({ server }) => {
      server.onRequest = (subject) => (subject === "STREAM.MSG.GET.S" ? abort.abort() : undefined);
    };
    await assert.rejects(compareAfter(cancelWhileReading, { signal: abort.signal }));
  });

  it("marks only damaged streams for the next backup, and says if the repository is read-only", async () => {
    using scene = await BackupScene.start({ S: {}, T: {} });
    const { repository, store, sessions } = scene;
    const readOnly = repository.through(
      changedStore(store, { put: () => Promise.reject(new RelightError("STORE_DENIED", "read-only")) }),
    );
    let unreported = 0;
    const options = { share: 1, onUnreported: () => void unreported++ };
    await compareLive(readOnly, sessions, options);
    assert.equal(unreported, 0);
    await damage(scene);
    await compareLive(readOnly, sessions, options);
    assert.equal(unreported, 1);
    await compareLive(repository, sessions, options);
    const isSuspect = await readSuspects(repository);
    assert.deepEqual([unreported, isSuspect(scene.entry("S")), isSuspect(scene.entry("T"))], [1, true, false]);
  });
});

interface Site {
  /** The streams that the system account sees. */
  readonly streams?: readonly string[];
  readonly gaps?: SiteSurvey["gaps"];
  readonly refusesLogin?: boolean;
  readonly exclude?: readonly string[];
}

async function compareSite({ streams = ["S"], gaps = [], refusesLogin, exclude }: Site): Promise<string> {
  using scene = await BackupScene.start();
  const survey = {
    operators: [],
    systemAccount: "SYS",
    servers: [{ name: "n1", version: "2.14.0", cluster: null, domain: null, tags: [], jetstream: {}, settings: {} }],
    accounts: [{ id: "APP", name: "APP", jwt: null, domains: streams.length > 0 ? [{ domain: null, streams }] : [] }],
    gaps,
    listsAll: true,
  };
  const open = async () => {
    if (refusesLogin) throw new RelightError("AUTH_FAILED", "refused");
    return scene.server.session;
  };
  const source = { survey: async () => survey, open } as unknown as SiteSource;
  return verdictsOf(await compareLive(scene.repository, source, { share: 1, exclude }));
}

decisionTable("a comparison of all accounts", compareSite, {
  "passes an unchanged site": [{}, "APP/S ok"],
  "does not pass an account that refuses the login": [{ refusesLogin: true }, "APP/* unproven"],
  "does not pass a stream that only the system account sees": [{ streams: ["S", "T"] }, "APP/S ok, APP/T unproven"],
  "skips such a stream if it is excluded": [{ streams: ["S", "T"], exclude: ["T"] }, "APP/S ok"],
  "does not pass a server that did not respond": [
    { gaps: [{ about: "server n2", text: "no response" }] },
    "APP/S ok, server n2/* unproven",
  ],
  "fails the streams of a deleted account": [{ streams: [], refusesLogin: true }, "APP/S diverged"],
});
