import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { dropRequest, refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { ConsumerConfig, StreamConfig } from "../../jetstream/api-types.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import { compareSite, type SiteComparison } from "./compare-site.ts";
import type { PlannedAccount } from "./site-plan.ts";
import { type RestoreSiteOptions, SiteRun } from "./site-run.ts";
import { type Link, readSiteStreams } from "./site-streams.ts";

interface Scenario {
  readonly config?: Partial<StreamConfig>;
  readonly beforeBackup?: (scene: MergeScene) => unknown;
  /** How the stream on the server differs from its backup, which has ten messages. */
  readonly change?: (scene: MergeScene, clock: SleeplessClock) => unknown;
  readonly isMerged?: boolean;
  /** For each origin that the site's backups have, whether it was restored. */
  readonly origins?: readonly boolean[];
  readonly signal?: AbortSignal;
}

async function compare(scenario: Scenario) {
  const { config, beforeBackup, change, isMerged = false, origins = [], signal } = scenario;
  const scene = new MergeScene(config);
  scene.publish(10);
  beforeBackup?.(scene);
  const backup = { states: [{ entry: await scene.backUp() }], accounts: [] };
  const clock = new SleeplessClock();
  const access = { link: () => ({}), open: async () => scene.server.session } as unknown as SiteAccess;
  const options = { repository: scene.repository, backup, choices: { ifExists: "fail" }, clock, signal };
  const run = new SiteRun(access, options as unknown as RestoreSiteOptions);
  const streams = await readSiteStreams(run.options.backup, {
    placeOf: (account) => ({ account, name: account }),
    sourceOf: (state) => run.sourceOf(state),
  });
  const [stream = assert.fail()] = streams.values();
  stream.origins.push(...origins.map((isMeant) => ({ origin: { isMeant } }) as Link));
  change?.(scene, clock);
  const comparison = await compareSite(run, [], [{ stream, isMerged, created: undefined }], ({ isMeant }) => isMeant);
  return { ...comparison, lacksMessages: run.incomplete.has(stream.key), waitedMs: clock.time };
}

async function verdictOf(scenario: Scenario): Promise<"restored" | "differs" | "lacks messages"> {
  const { differences, lacksMessages } = await compare(scenario);
  for (const { about, text } of differences) assert.ok(about === "APP/ORDERS" && text.length > 0);
  if (differences.length > 0) return lacksMessages ? "lacks messages" : "differs";
  assert.equal(lacksMessages, false);
  return "restored";
}

const recreateWith = (count: number) => (scene: MergeScene) => {
  scene.recreate();
  scene.stream.created = new Date(Date.now() + 60_000).toISOString();
  scene.publish(count);
};
const dropLast = ({ stream }: MergeScene): void => stream.remove(stream.lastSequence--);
const dropOldest = ({ stream }: MergeScene): void => stream.remove(1, 2);
const dropInner = ({ stream }: MergeScene): void => stream.remove(5);
const hourNs = 3600e9;

decisionTable("a stream after the restore of a site", verdictOf, {
  "passes if it equals its backup": [{}, "restored"],
  "passes with newer messages": [{ change: (scene) => scene.publish(3) }, "restored"],
  "fails if it is missing": [{ change: ({ server }) => server.streams.clear() }, "lacks messages"],
  "fails if it is a different stream with as many messages": [{ change: recreateWith(10) }, "lacks messages"],
  "fails if it is a different stream with more messages": [{ change: recreateWith(12) }, "lacks messages"],
  "fails if it ends early": [{ change: dropLast }, "lacks messages"],
  "fails if a work queue ends early": [{ config: { retention: "workqueue" }, change: dropLast }, "lacks messages"],
  "fails if it was purged": [{ change: dropOldest }, "lacks messages"],
  "fails if it lacks an inner message": [{ change: dropInner }, "differs"],
  "fails if it has another configuration": [{ change: (scene) => scene.configure({ max_msgs: 99 }) }, "differs"],
  "fails if it is still closed to publishers": [
    { isMerged: true, change: (scene) => scene.configure(setAside(scene.stream.config, "restored")) },
    "differs",
  ],
  "fails if it is a different stream whose messages cannot be read": [
    { change: (scene) => [recreateWith(10)(scene), scene.server.intercept(/MSG\.GET/, refuse, { times: 99 })] },
    "lacks messages",
  ],
  "fails if it stops responding": [
    { change: ({ server }) => server.intercept(/MSG\.GET/, dropRequest, { times: 99 }) },
    "differs",
  ],
  "fails if its account cannot be listed": [
    { change: ({ server }) => server.intercept(/STREAM\.(LIST|NAMES)/, refuse, { times: 99 }) },
    "differs",
  ],
  "passes if it was empty": [{ beforeBackup: ({ stream }) => stream.purge() }, "restored"],
  "passes if it was empty, and newer messages were purged": [
    { beforeBackup: ({ stream }) => stream.purge(), change: ({ stream }) => stream.purgeBelow(20) },
    "restored",
  ],
});

decisionTable("messages that a restored stream has removed", verdictOf, {
  "are expected of a work queue": [{ config: { retention: "workqueue" }, change: dropInner }, "restored"],
  "are expected with a limit per subject": [{ config: { max_msgs_per_subject: 20 }, change: dropInner }, "restored"],
  "are not expected with a limit of 0": [{ config: { max_msgs_per_subject: 0 }, change: dropInner }, "differs"],
  "are expected with TTLs": [{ config: { allow_msg_ttl: true }, change: dropInner }, "restored"],
  "are expected with rollups": [{ config: { allow_rollup_hdrs: true }, change: dropInner }, "restored"],
  "are expected with schedules": [{ config: { allow_msg_schedules: true }, change: dropOldest }, "restored"],
  "are expected near max_msgs": [{ config: { max_msgs: 16 }, change: dropOldest }, "restored"],
  "are a loss far below max_msgs": [{ config: { max_msgs: 17 }, change: dropOldest }, "lacks messages"],
  "are expected near max_bytes": [{ config: { max_bytes: 642 }, change: dropOldest }, "restored"],
  "are a loss far below max_bytes": [{ config: { max_bytes: 700 }, change: dropOldest }, "lacks messages"],
  "are a loss before max_age": [{ config: { max_age: hourNs }, change: dropOldest }, "lacks messages"],
  "are expected after max_age, by the server's clock": [
    {
      config: { max_age: hourNs },
      change: (scene) => {
        dropOldest(scene);
        reportInfo(scene, () => ({ ts: new Date(Date.now() + 2 * 3600e3).toISOString() }));
      },
    },
    "restored",
  ],
});

const withConsumers =
  (config: ConsumerConfig = { durable_name: "billing" }) =>
  ({ stream }: MergeScene) => {
    stream.setConsumer("billing", 4, config);
    stream.setConsumer("shipping", 4, { durable_name: "shipping" });
  };
const deleteBilling = ({ stream }: MergeScene): boolean => stream.consumers.delete("billing");

decisionTable("the consumers of a restored stream", verdictOf, {
  "may have moved or been added": [
    {
      beforeBackup: withConsumers(),
      change: ({ stream }) => [stream.setConsumer("billing", 9), stream.setConsumer("new", 0)],
    },
    "restored",
  ],
  "must exist if they are durable": [{ beforeBackup: withConsumers(), change: deleteBilling }, "differs"],
  "may have expired": [
    { beforeBackup: withConsumers({ durable_name: "billing", inactive_threshold: hourNs }), change: deleteBilling },
    "restored",
  ],
});

const bucket = { name: "KV_users", subjects: ["$KV.users.>"], max_msgs_per_subject: 20 };

decisionTable("a merged stream", verdictOf, {
  "may have another configuration": [
    { isMerged: true, change: (scene) => scene.configure({ max_msgs: 99 }) },
    "restored",
  ],
  "must reach the end of its backup": [{ isMerged: true, change: dropLast }, "differs"],
  "may be shorter if it is a bucket": [{ isMerged: true, config: bucket, change: dropLast }, "restored"],
});

/** Adds fields to what the server reports about the stream. */
function reportInfo({ stream }: MergeScene, fields: () => object): void {
  const info = stream.info.bind(stream);
  stream.info = (filter) => ({ ...info(filter), ...fields() });
}

describe("a restored copy", () => {
  const config = { sources: [{ name: "A" }, { name: "B" }] };
  /** B is connected, and A connects after so many ms. */
  const connectsAfter = (ms: number) => (scene: MergeScene, clock: SleeplessClock) =>
    reportInfo(scene, () => ({
      sources: [
        { name: "A", active: clock.time >= ms ? 1 : -1, error: { description: "not found" } },
        { name: "B", active: 0 },
      ],
    }));
  const never = connectsAfter(Number.POSITIVE_INFINITY);
  const waiting = [{ about: "APP/ORDERS", text: "not yet connected to origin stream A: not found" }];

  it("is awaited until it has reached its origins", async () => {
    const { waitedMs, ...result } = await compare({ config, origins: [true, true], change: connectsAfter(1) });
    const counts = { accounts: 1, streams: 1, copies: 1 };
    assert.deepEqual(result, { ...counts, differences: [], waiting: [], lacksMessages: false });
    assert.ok(waitedMs > 0 && waitedMs < timings.reachOrigin.withinMs);
  });

  it("is reported as waiting if it never reaches one", async () => {
    const result = await compare({ config, origins: [true, true], change: never });
    assert.deepEqual(result.waiting, waiting);
    assert.ok(result.waitedMs >= timings.reachOrigin.withinMs);
  });

  it("is reported without a wait if an origin has failed or has no backup", async () => {
    for (const origins of [[true, false], [true]]) {
      const result = await compare({ config, origins, change: never });
      assert.deepEqual([result.waiting, result.waitedMs], [waiting, 0]);
    }
  });

  it("is reported as waiting if it is a mirror without contact, unless it is sealed", async () => {
    const change = (scene: MergeScene) => reportInfo(scene, () => ({ mirror: { name: "A" } }));
    const open = await compare({ change });
    assert.deepEqual([open.waiting[0]?.text, open.copies], ["not yet connected to origin stream A", 0]);
    assert.deepEqual((await compare({ config: { sealed: true }, change })).waiting, []);
  });

  it("fails if it disappears during the wait", async () => {
    const change = (scene: MergeScene, clock: SleeplessClock): void => {
      never(scene, clock);
      clock.sleep = async () => scene.server.streams.clear();
    };
    assert.equal(await verdictOf({ config, origins: [true, true], change }), "lacks messages");
  });
});

it("a cancelled comparison of a site has no result", async () => {
  const change = ({ server }: MergeScene): void => server.intercept(/STREAM\.(LIST|NAMES)/, refuse, { times: 99 });
  await assert.rejects(compare({ change, signal: AbortSignal.abort() }));
});

const issuedAt = (iat: number): string =>
  `e30.${Buffer.from(JSON.stringify({ sub: "APP", iat })).toString("base64url")}.x`;

/** `stored`: when each server's JWT was issued. That of the restore has the time 2. A server lists 0 but withholds it. */
async function compareJwts(stored: readonly (number | undefined)[]): Promise<SiteComparison> {
  const reply = (text: string) => ({ data: Buffer.from(text), string: () => text, json: () => JSON.parse(text) });
  const requestMany = async (subject: string) => {
    if (subject.endsWith(".LOOKUP")) return stored.flatMap((iat) => (iat ? reply(issuedAt(iat)) : []));
    if (!subject.endsWith(".LIST")) return [];
    return stored.map((iat, id) =>
      reply(JSON.stringify({ server: { id, name: `n${id}` }, data: iat === undefined ? [] : ["APP"] })),
    );
  };
  const access = { link: () => ({ system: { requestMany }, timeoutMs: 1_000 }) } as unknown as SiteAccess;
  const run = new SiteRun(access, { backup: {} } as RestoreSiteOptions);
  Object.assign(run, { hasResolvers: true, servers: stored.length });
  run.jwts.set("APP", issuedAt(2));
  const accounts = ["APP", "WITHOUT_JWT"].map((name) => ({ name, target: name }) as PlannedAccount);
  return await compareSite(run, accounts, [], () => true);
}

decisionTable(
  "the JWT of a restored account",
  async (stored: readonly (number | undefined)[]) => (await compareJwts(stored)).differences.map(({ text }) => text),
  {
    "may be the restored one": [[2, 2], []],
    "may be newer": [[3], []],
    "must not be older": [[1], ["the account JWT on the servers is outdated or missing"]],
    "must be returned": [[0], ["the account JWT on the servers is outdated or missing"]],
    "must be on every server": [[2, undefined], ["the account JWT is missing on n1"]],
  },
);
