import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { headers, type NatsConnection } from "@nats-io/nats-core";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { sketchClusterState, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import { replica } from "../../../test/support/sketch-health.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { ObservedStream, Probe } from "../state/cluster-state.ts";
import { Pace } from "./read-ranges.ts";
import { type VerifiedCluster, type VerifyClusterOptions, type VerifyEvent, verifyCluster } from "./verify-cluster.ts";
import { type VerifiedPart, type VerifyPartOptions, verifyPart } from "./verify-part.ts";

/**
 * A replica's payloads from sequence 1 on, one letter each. It lacks the message at a "-", and stops delivering at a
 * "!", as a server does at a damaged block. Null: it does not respond.
 */
type Content = string | null;

interface Scenario {
  /** Of n1, which leads, n2 and so on. All of them count five messages. */
  readonly replicas: readonly Content[];
  /** What the replicas have once the verification has paused. */
  readonly later?: readonly Content[];
  /** Changes to the leader's responses. The first response has the number 0. */
  readonly info?: (response: number) => { state?: object; config?: object; cluster?: object; [key: string]: unknown };
  readonly observed?: Partial<ObservedStream>;
  readonly probe?: Partial<Probe>;
  readonly options?: Partial<VerifyClusterOptions>;
}

/** A work queue, whose replicas take turns in answering direct gets. */
function fakeQueue({ replicas, later = replicas, info }: Scenario) {
  const servers = replicas.map((_, index) => `n${index + 1}`);
  const clock = new SleeplessClock();
  let responses = 0;
  let turn = 0;
  let deliver: (error: null, message: object) => void;
  const streamInfo = (): StreamInfo => {
    const { state, config, cluster, ...rest } = info?.(responses++) ?? {};
    return {
      config: { name: "S", retention: "workqueue", allow_direct: true, num_replicas: servers.length, ...config },
      created: "2026-01-01T00:00:00Z",
      state: { messages: 5, bytes: 500, first_seq: 1, last_seq: 5, ...state },
      cluster: { name: "C", leader: "n1", ...cluster },
      ...rest,
    } as StreamInfo;
  };
  const answerDirectGet = (body: string, reply: string): void => {
    const contents = clock.time > 0 ? later : replicas;
    const responding = servers.filter((_, index) => contents[index] !== null);
    const name = responding[turn++ % responding.length] ?? "";
    const { seq: from, batch } = JSON.parse(body);
    const [readable = ""] = (contents[servers.indexOf(name)] ?? "").slice(from - 1).split("!");
    const messages = [...readable].map((text, index) => ({ text, sequence: from + index }));
    for (const { text, sequence } of messages.filter(({ text }) => text !== "-").slice(0, batch)) {
      const fields = headers();
      fields.set("Nats-Stream", "S");
      fields.set("Nats-Sequence", String(sequence));
      deliver(null, { subject: reply, headers: fields, headerBytes: Buffer.alloc(0), data: Buffer.from(text) });
    }
    deliver(null, { subject: "inbox.trace", json: () => ({ server: { name }, events: [] }) });
    deliver(null, { subject: reply, headers: { code: 204 } });
  };
  const connection = {
    info: { version: "2.15.0", jetstream: true, cluster: "C", server_name: "n1" },
    isClosed: () => false,
    status: () => Object.assign([], { stop() {} }),
    request: async () => ({ data: Buffer.from(JSON.stringify(streamInfo())) }),
    subscribe: (_: string, { callback }: { readonly callback: typeof deliver }) => {
      deliver = callback;
      return { unsubscribe: () => {} };
    },
    publish: (_: string, body: string, { reply }: { readonly reply: string }) => answerDirectGet(body, reply),
  };
  return { servers, clock, api: new JetStreamApi(connection as unknown as NatsConnection) };
}

function verify(scenario: Scenario): Promise<VerifiedCluster> {
  const { observed, probe, options } = scenario;
  const { servers, clock, api } = fakeQueue(scenario);
  const group = { peers: servers.map((name) => `+${name}` as const), leader: "n1" };
  const stream = sketchStream("S", group, { replicas: servers.map((name) => replica(name, 5)), ...observed });
  return verifyCluster({
    clusterState: sketchClusterState(sketchProbe(servers, [stream], probe)),
    account: api,
    streams: [],
    deep: true,
    clock,
    ...options,
  });
}

/** The verdict of the cluster, and what is wrong with each replica. */
async function verdictOf(scenario: Scenario): Promise<string> {
  const { verdict, streams } = await verify(scenario);
  const faults = streams[0]?.replicas.flatMap(({ server, verdict, unreadable, missing, unlike, counters }) => {
    const runs = Object.entries({ unreadable, missing, unlike }).filter(([, { length }]) => length > 0);
    const facts = [...runs.map(([kind, ranges]) => `${kind} ${ranges.map((run) => run.join("-"))}`), ...counters];
    return verdict === "proven" && facts.length === 0 ? [] : [[server, verdict, ...facts].join(" ")];
  });
  return [verdict, ...(faults ?? [])].join("; ");
}

const whole = "abcde";
const intact = [whole, whole, whole];
const withThird = (content: Content): readonly Content[] => [whole, whole, content];
const named = { options: { streams: ["S"] } };
const growing = (response: number) => ({ state: { messages: 5 + response, last_seq: 5 + response } });
const third = (fields: object) => ({ cluster: { replicas: [{ name: "n3", current: false, active: 0, ...fields }] } });
const lagging = third({ lag: 1_000 });

decisionTable("the replicas of an idle stream", verdictOf, {
  "are proven if they are equal": [{ replicas: intact }, "proven"],
  "are damaged if a message differs": [{ replicas: withThird("abXde") }, "damaged; n3 damaged unlike 3-3"],
  "are damaged if one counts a message that it skips": [
    { replicas: withThird("ab-de") },
    "damaged; n3 damaged unreadable 3-3",
  ],
  "are damaged if one lacks a message": [
    {
      replicas: withThird("ab-de"),
      observed: { replicas: [replica("n1", 5), replica("n2", 5)] },
      probe: { servers: [] },
    },
    "damaged; n3 damaged missing 3-3",
  ],
  "are damaged at once, without a second reading": [
    { replicas: withThird("abXde"), later: intact },
    "damaged; n3 damaged unlike 3-3",
  ],
  "are damaged if all skip the same message": [
    { replicas: ["ab-de", "ab-de"] },
    "damaged; n1 damaged reports 5 messages but returned 4; n2 damaged reports 5 messages but returned 4",
  ],
  "are unproven if one does not respond": [{ replicas: withThird(null) }, "unproven; n3 unproven"],
  "are damaged if one does not respond and the others differ": [
    { replicas: [whole, "ab-de", null] },
    "damaged; n2 damaged unreadable 3-3; n3 unproven",
  ],
  "stay damaged if their counters differ and their messages do not": [
    { replicas: intact, observed: { replicas: [replica("n1", 5), replica("n2", 5), replica("n3", 5, 4)] } },
    "damaged; n3 damaged has 4 messages, but the leader has 5",
  ],
  "are not read if only one is left": [
    { replicas: withThird("abXde"), observed: { replicas: [replica("n1", 5)] }, probe: { servers: [] } },
    "unproven; n2 unproven; n3 unproven",
  ],
  "are unproven if none is known": [{ replicas: [], observed: { leader: "n1" }, ...named }, "unproven; n1 unproven"],
  "are proven by their content without the system account": [
    { replicas: intact, observed: { replicas: { unseen: "no-system-credential" } } },
    "proven",
  ],
  "are not proven by a sample without the system account": [
    { replicas: [whole, whole], observed: { replicas: { unseen: "no-system-credential" } }, options: { sample: 2 } },
    "unproven; n1 unproven; n2 unproven",
  ],
  "are proven by a sample and their counters": [{ replicas: intact, options: { sample: 2 } }, "proven"],
  "are read in full if the sample is as large": [
    { replicas: ["ab-de"], options: { sample: 5, streams: ["S"] } },
    "damaged; n1 damaged reports 5 messages but returned 4",
  ],
});

decisionTable("the replicas of an active stream", verdictOf, {
  "are proven if a difference has passed": [{ replicas: withThird("ab-de"), later: intact, info: growing }, "proven"],
  "are proven if each reading shows another difference": [
    { replicas: withThird("ab-de"), later: withThird("abXde"), info: growing },
    "proven",
  ],
  "are damaged if a message stays missing": [
    { replicas: withThird("ab-de"), info: growing },
    "damaged; n3 damaged missing 3-3",
  ],
  "are damaged if a message stays unreadable": [
    { replicas: withThird("ab!de"), info: growing },
    "damaged; n3 damaged unreadable 3-3",
  ],
  "are damaged if a message stays different": [
    { replicas: withThird("abXde"), info: growing },
    "damaged; n3 damaged unlike 3-3",
  ],
  "are damaged if many messages stay different": [
    { replicas: ["aa", "aa", "aX"].map((pair) => pair.repeat(30)), info: (response) => growing(55 + response) },
    `damaged; n3 damaged unlike ${Array.from({ length: 30 }, (_, index) => `${2 * index + 2}-${2 * index + 2}`)}`,
  ],
  "may lack what the stream has removed meanwhile": [
    { replicas: withThird("--cde"), info: (response) => ({ state: { first_seq: 1 + response } }) },
    "proven",
  ],
  "must have the first message that is left": [
    { replicas: withThird("--cde"), info: (response) => ({ state: { first_seq: response ? 2 : 1 } }) },
    "damaged; n3 damaged missing 2-2",
  ],
  "are unproven while one is catching up": [
    { replicas: withThird("abc"), info: () => lagging },
    "unproven; n3 unproven",
  ],
  "are proven if one lags and has every message": [{ replicas: intact, info: () => lagging }, "proven"],
  "are damaged if one lags and has a different message": [
    { replicas: withThird("aXcd"), info: () => lagging },
    "damaged; n3 damaged unreadable 5-5 unlike 2-2",
  ],
  "get no allowance for one that is offline": [
    { replicas: withThird("ab-de"), info: () => third({ lag: 1_000, offline: true }) },
    "damaged; n3 damaged unreadable 3-3",
  ],
});

it("a difference is read again after any change of the stream", async () => {
  const changes = [
    { created: "2026-02-02T00:00:00Z" },
    { state: { messages: 4 } },
    { state: { last_seq: 6 } },
    { state: { num_deleted: 1 } },
    lagging,
  ];
  for (const change of changes) {
    for (const changed of [0, 1]) {
      const info = (response: number) => (response === changed ? change : {});
      const verdict = await verdictOf({ replicas: withThird("abXde"), later: intact, info });
      assert.equal(verdict, "proven", JSON.stringify(change));
    }
  }
  const election = (response: number) => ({ cluster: { leader: response === 1 ? "n2" : "n1" } });
  assert.equal(await verdictOf({ replicas: withThird("abXde"), later: intact, info: election }), "proven");
});

decisionTable("a single replica", verdictOf, {
  "is not read unless it is named": [{ replicas: [whole] }, "unproven"],
  "is proven if it returns all that it counts": [{ replicas: [whole], ...named }, "proven"],
  "is damaged if it stops at a message": [{ replicas: ["ab!de"], ...named }, "damaged; n1 damaged unreadable 3-3"],
  "is damaged although publishers keep writing": [
    { replicas: ["ab!de"], info: growing, ...named },
    "damaged; n1 damaged unreadable 3-3",
  ],
  "may return less if it was recreated meanwhile": [
    { replicas: ["ab-de"], info: (response) => ({ created: `2026-01-0${response + 1}T00:00:00Z` }), ...named },
    "proven",
  ],
  "may return less if messages were deleted meanwhile": [
    { replicas: ["ab-de"], info: (response) => ({ state: { messages: 5 - response } }), ...named },
    "proven",
  ],
});

const differingCounters = { replicas: [replica("n1", 5), replica("n2", 5), replica("n3", 5, 4)] };
const unlisted = { accounts: [{ name: "APP", inventory: { unseen: "no-answer" }, streams: [] }] } as const;

decisionTable(
  "a stream that is not read",
  async (scenario: Partial<Scenario>) => (await verify({ replicas: intact, ...scenario })).verdict,
  {
    "is proven by its counters without --deep": [{ replicas: withThird("abXde"), options: { deep: false } }, "proven"],
    "is proven if it is empty": [{ replicas: [null, null], info: () => ({ state: { messages: 0 } }) }, "proven"],
    "is unproven without credentials": [{ options: { account: undefined } }, "unproven"],
    "is unproven without a leader": [{ observed: { leader: null } }, "unproven"],
    "is unproven with two leaders": [{ observed: { claimants: ["n1", "n2"] } }, "unproven"],
    "is unproven without direct gets": [{ info: () => ({ config: { allow_direct: false } }) }, "unproven"],
    "is unproven if it was deleted": [{ info: () => ({ error: { code: 404, err_code: 10059 } }) }, "unproven"],
    "is unproven if its account lists nothing": [{ probe: unlisted }, "unproven"],
    "stays damaged if its counters differ": [
      { observed: differingCounters, options: { account: undefined } },
      "damaged",
    ],
  },
);

describe("a verification of a cluster", () => {
  it("rejects an unknown stream, and accepts a name with its account", async () => {
    await assert.rejects(verify({ replicas: intact, options: { streams: ["S", "T"] } }), { code: "STREAM_NOT_FOUND" });
    assert.equal((await verify({ replicas: intact, options: { streams: ["APP/S"] } })).streams.length, 1);
  });

  it("counts an account that lists nothing only if all streams are verified", async () => {
    const { accounts } = sketchProbe(
      [],
      [sketchStream("S", { peers: ["+n1"], leader: "n1" }), sketchStream("LEADERLESS")],
    );
    const verdictFor = async (streams: readonly string[], count: number): Promise<string> => {
      const listed = { ...accounts[0]!, streams: accounts[0]!.streams.slice(0, count) };
      const probe = { accounts: [listed, { ...unlisted.accounts[0], name: "BANK" }] };
      return (await verify({ replicas: [whole], probe, options: { streams, deep: false } })).verdict;
    };
    assert.equal(await verdictFor([], 1), "unproven");
    assert.equal(await verdictFor(["S"], 2), "proven");
    assert.equal(await verdictFor(["S", "LEADERLESS"], 2), "unproven");
  });

  it("reports its progress and each result", async () => {
    const events: VerifyEvent[] = [];
    const { streams } = await verify({ replicas: intact, options: { onEvent: (event) => void events.push(event) } });
    assert.deepEqual(events.slice(-2), [
      { type: "progress", stream: "S", bytes: 15, total: 300 },
      { type: "stream", result: streams[0] },
    ]);
  });

  it("has no verdict after a cancellation", async () => {
    await assert.rejects(verify({ replicas: intact, options: { signal: AbortSignal.abort() } }), { code: "CANCELLED" });
  });

  it("says which part it has read", async () => {
    for (const [sample, messages, sampled] of [
      [undefined, 5, false],
      [2, 2, true],
    ] as const) {
      const [stream] = (await verify({ replicas: intact, options: { sample } })).streams;
      assert.deepEqual(stream?.content, { firstSeq: 1, lastSeq: 5, messages, sampled, tookMs: 0 });
      assert.equal(stream?.replicas[0]?.read, messages);
    }
  });
});

type PartScenario = Scenario & { readonly part?: Partial<VerifyPartOptions> };

function verifyPartOf({ info, part, ...scenario }: PartScenario): Promise<VerifiedPart> {
  const cluster = { replicas: ["n2", "n3"].map((name) => ({ name, current: true, active: 1 })) };
  const { api, clock } = fakeQueue({ ...scenario, info: (response) => ({ cluster, ...info?.(response) }) });
  const reading = { range: undefined, maxBytes: 1e6, pace: new Pace(0), onBytes: () => {} };
  return verifyPart({ api, clock, account: "APP", stream: "S", ...reading, ...part });
}

const intactPart = { kind: "whole", left: undefined };
const failingWith = (error: Error): Partial<VerifyPartOptions> => ({
  api: { streamInfo: () => Promise.reject(error) } as unknown as JetStreamApi,
});

decisionTable("a part of a stream", verifyPartOf, {
  "is intact if all replicas are equal": [{ replicas: intact }, intactPart],
  "is damaged from the first to the last difference": [
    { replicas: [whole, "abcdX", "aXcde"] },
    { kind: "damaged", left: undefined, servers: ["n2", "n3"], range: [2, 5] },
  ],
  "is damaged if its only message differs": [
    { replicas: withThird("abXde"), part: { range: [3, 3] } },
    { kind: "damaged", left: undefined, servers: ["n3"], range: [3, 3] },
  ],
  "is intact if the differences are outside of it": [
    { replicas: withThird("XbcdX"), part: { range: [2, 4] } },
    intactPart,
  ],
  "is intact if it ends beyond the stream": [{ replicas: intact, part: { range: [2, 9] } }, intactPart],
  "is intact if it has no messages": [{ replicas: withThird(null), part: { range: [6, 9] } }, intactPart],
  "is not read while the stream has no leader": [
    { replicas: intact, info: () => ({ cluster: { leader: "" } }) },
    { kind: "unread", reason: "no leader" },
  ],
  "is not read if the stream does not respond": [
    { replicas: intact, part: failingWith(new RelightError("TIMEOUT", "no response")) },
    { kind: "unread", reason: "no response" },
  ],
});

it("a part has no verdict after a cancellation, a lost connection or a bug", async () => {
  const codes = ["CANCELLED", "CONNECTION_LOST", "INTERNAL"] as const;
  for (const error of [...codes.map((code) => new RelightError(code, code)), new TypeError("bug")])
    await assert.rejects(verifyPartOf({ replicas: intact, part: failingWith(error) }), error);
});
