import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { failingWith, fakeAccountSession } from "../../test/support/restore-targets.ts";
import { sketchConsumer, sketchTime } from "../../test/support/sketch-consumer.ts";
import { sketchStream } from "../../test/support/sketch-server.ts";
import { SleeplessClock } from "../../test/support/test-clock.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import { planStreamLosses } from "./plan-losses.ts";
import { type UpdateStreamsOptions, updateStreams } from "./update-streams.ts";

type Settings = Partial<StreamConfig>;

interface LiveSketch {
  readonly config?: Settings;
  readonly state?: Partial<StreamInfo["state"]>;
  readonly consumers?: readonly ConsumerInfo[];
  readonly missing?: readonly string[];
  readonly version?: string;
  readonly isClustered?: boolean;
  readonly api?: object;
}

const minuteNs = 60e9;
const defaults = { name: "S", subjects: ["s.*"], retention: "limits", storage: "file" } as const;
const consumer = (config = {}, fields: Partial<ConsumerInfo> = {}): ConsumerInfo => ({
  ...sketchConsumer({ position: 1, config }),
  ...fields,
});

/** A server with the stream S. Its 10 messages were stored in minutes 1 to 10, and it is now minute 20. */
function serverWith({ consumers: initial = [], missing = [], version = "2.12.0", ...live }: LiveSketch = {}) {
  const state = {
    messages: 10,
    bytes: 1_000,
    first_seq: 1,
    last_seq: 10,
    first_ts: sketchTime(1),
    last_ts: sketchTime(10),
    ...live.state,
  };
  const cluster = live.isClustered ? { name: "east", leader: "n1" } : undefined;
  const consumers = new Map(initial.map((info) => [info.name, info]));
  const info = async () => sketchStream(state, server.config, { ts: sketchTime(20), ...(cluster && { cluster }) });
  const api = {
    findStream: info,
    streamInfo: info,
    isMetaOutage: () => false,
    consumers: async () => ({ consumers: [...consumers.values()], missing }),
    updateStream: async (config: StreamConfig) => {
      server.writes.push(config);
      server.config = config;
    },
    request: async (subject: string, { seq, config }: { seq: number; config: ConsumerConfig }) => {
      if (subject === "STREAM.INFO.S") return { state: { subjects: { "s.a": 9, "s.b": 1 } } };
      if (subject === "STREAM.MSG.GET.S") return { message: { seq, subject: "s.a", time: sketchTime(seq) } };
      assert.equal(subject, "CONSUMER.DURABLE.CREATE.S.ship");
      server.writes.push(config);
      return consumers.set("ship", consumer({}, { config }));
    },
    ...live.api,
  };
  const session = fakeAccountSession({ version, api, info: { cluster: cluster?.name } });
  const server = {
    config: { ...defaults, ...live.config } as StreamConfig,
    writes: [] as Readonly<Record<string, unknown>>[],
    async update(
      settings: Settings,
      wanted: readonly ConsumerInfo[] = [],
      options: Partial<UpdateStreamsOptions> = {},
    ) {
      const source = { config: { ...defaults, ...settings }, consumers: () => wanted };
      return (await updateStreams(session, [source], { dryRun: false, clock: new SleeplessClock(), ...options }))[0];
    },
  };
  return server;
}

describe("an update without confirmation", () => {
  type Case = [name: string, live: LiveSketch, wanted: Settings, losses: string, consumers?: ConsumerInfo[]];
  const interest = { retention: "interest" } as const;
  const inFlight = { num_ack_pending: 1 };
  const replicated = { isClustered: true, config: { num_replicas: 3 } };
  const ledBy = (leader: string, fields = {}, config = {}) => [consumer(config, { cluster: { leader }, ...fields })];
  const cases: Case[] = [
    ["max_msgs below the count", {}, { max_msgs: 9 }, "max_msgs: 1"],
    [
      "limits that just fit",
      {},
      { max_msgs: 10, max_bytes: 1_000, max_msgs_per_subject: 9, max_age: 19 * minuteNs },
      "",
    ],
    [
      "the lowest limits",
      {},
      { max_msgs: 1, max_bytes: 1, max_msgs_per_subject: 1 },
      "max_msgs: 9, max_bytes: 10, max_msgs_per_subject: 8",
    ],
    ["max_bytes below the size", {}, { max_bytes: 999 }, "max_bytes: 1"],
    [
      "a full stream that discards new messages",
      {},
      { discard: "new", max_msgs: 10, max_bytes: 1 },
      "max_msgs: null, max_bytes: null",
    ],
    [
      "a switch to discard new at the limit",
      { config: { max_msgs: 10 } },
      { discard: "new", max_msgs: 10 },
      "max_msgs: null",
    ],
    [
      "a stream that was full before",
      { config: { discard: "new", max_msgs: 10 } },
      { discard: "new", max_msgs: 9 },
      "",
    ],
    ["discard new on 2.9", { version: "2.9.25" }, { discard: "new", max_msgs: 9 }, "max_msgs: 1"],
    [
      "a lower limit per subject",
      { config: { max_msgs_per_subject: 9 } },
      { max_msgs_per_subject: 8 },
      "max_msgs_per_subject: 1",
    ],
    [
      "too many subjects to count",
      { state: { num_subjects: 1e6, bytes: 1e9 }, api: { prefix: "$JS.hub.API" } },
      { max_msgs_per_subject: 9 },
      "max_msgs_per_subject: null",
    ],
    ["a new max_age", {}, { max_age: 18 * minuteNs }, "max_age: 1"],
    ["a lower max_age", { config: { max_age: 30 * minuteNs } }, { max_age: 5 * minuteNs }, "max_age: 10"],
    ["max_age over a single message", { state: { messages: 1 } }, { max_age: 5 * minuteNs }, "max_age: 1"],
    [
      "max_age over unreadable messages",
      { api: { request: failingWith("PERMISSION_DENIED") } },
      { max_age: 15 * minuteNs },
      "max_age: null",
    ],
    ["interest without consumers", { state: { messages: 1 } }, interest, "retention: 1"],
    [
      "interest with overlapping consumers",
      { consumers: ["a", "b"].map((name) => consumer({}, { name, num_pending: 8, ...inFlight })) },
      interest,
      "retention: 1",
    ],
    ["interest with a new consumer of everything", {}, interest, "", [consumer()]],
    [
      "interest with an edited consumer",
      { consumers: [consumer()] },
      interest,
      "retention: 10",
      [consumer({ description: "new" })],
    ],
    ["interest with a filter", {}, interest, "retention: 10", [consumer({ filter_subject: "s.a" })]],
    ["interest with several filters", {}, interest, "retention: 10", [consumer({ filter_subjects: ["s.a", "s.b"] })]],
    ["interest with a consumer of new messages", {}, interest, "retention: 10", [consumer({ deliver_policy: "new" })]],
    ["a stream that has interest already", { config: interest }, { ...interest, description: "new" }, ""],
    ["fewer subjects", {}, { subjects: ["s.a"] }, "subjects: null"],
    [
      "a removed source",
      { config: { sources: [{ name: "A" }, { name: "AB" }] } },
      { sources: [{ name: "AB" }] },
      "sources: null",
    ],
    ["an added source", { config: { sources: [{ name: "A" }] } }, { sources: [{ name: "A" }, { name: "B" }] }, ""],
    ["a removed mirror", { config: { mirror: { name: "A" }, subjects: undefined } as never }, {}, "mirror: null"],
    ["limits of 0, which mean none", {}, { max_msgs: 0, max_bytes: 0, description: "new" }, ""],
    ["discard new below the limits", {}, { discard: "new", max_msgs: 11, max_bytes: 0 }, ""],
    ["sealing", {}, { sealed: true }, "sealed: null"],
    [
      "a narrower filter",
      { consumers: [consumer()] },
      {},
      "consumer ship: null",
      [consumer({ filter_subject: "s.a" })],
    ],
    ["a wider filter", { consumers: [consumer({ filter_subject: "s.a" })] }, {}, "", [consumer()]],
    [
      "max_deliver with a message in flight",
      { consumers: [consumer({}, inFlight)] },
      {},
      "consumer ship: null",
      [consumer({ max_deliver: 2 })],
    ],
    [
      "a higher max_deliver",
      { consumers: [consumer({ max_deliver: 1 }, inFlight)] },
      {},
      "",
      [consumer({ max_deliver: 2 })],
    ],
    ["max_deliver with nothing in flight", { consumers: [consumer()] }, {}, "", [consumer({ max_deliver: 2 })]],
    [
      "a new inactive_threshold",
      { consumers: [consumer()] },
      {},
      "consumer ship: null",
      [consumer({ inactive_threshold: minuteNs })],
    ],
    [
      "fewer replicas under another consumer leader",
      { ...replicated, consumers: ledBy("n2", inFlight) },
      { num_replicas: 1 },
      "consumer ship: null",
    ],
    [
      "fewer replicas under the same leader",
      { ...replicated, consumers: ledBy("n1", inFlight) },
      { num_replicas: 1 },
      "",
    ],
    ["fewer replicas with nothing in flight", { ...replicated, consumers: ledBy("n2") }, { num_replicas: 1 }, ""],
    [
      "fewer replicas on 2.15",
      { ...replicated, version: "2.15.0", consumers: ledBy("n2", inFlight) },
      { num_replicas: 1 },
      "",
    ],
    [
      "an unreplicated consumer on 2.9",
      { ...replicated, version: "2.9.25", consumers: ledBy("n2", {}, { num_replicas: 1 }) },
      { num_replicas: 1 },
      "consumer ship: null",
    ],
    [
      "a move on 2.10",
      { isClustered: true, version: "2.10.29", consumers: ledBy("n1") },
      { placement: { tags: ["ssd"] } },
      "consumer ship: null",
    ],
  ];
  for (const [name, live, wanted, losses, consumers] of cases) {
    it(`${losses ? "refuses" : "allows"} ${name}`, async () => {
      const server = serverWith(live);
      const result = await server.update(wanted, consumers);
      assert.equal((result?.losses ?? []).map(({ by, messages }) => `${by}: ${messages}`).join(", "), losses);
      assert.match(result?.error?.message ?? `${result?.status}`, losses ? /would lose data/ : /^updated$/);
      assert.equal(server.writes.length > 0, !losses);
    });
  }

  it("counts an incomplete search for expired TTLs as a loss", () => {
    const live = { info: sketchStream({ messages: 10 }, defaults), consumers: [], missing: [] };
    const count = (messages: number, whole: boolean): number =>
      planStreamLosses(
        live,
        { config: defaults, consumers: [] },
        { outlived: { messages, whole } },
        fakeAccountSession().api.serverVersion,
      ).length;
    assert.deepEqual([count(0, true), count(0, false), count(1, true)], [0, 1, 1]);
  });
});

describe("an update", () => {
  const confirmed = { agree: async () => true };

  it("deletes messages only if it is confirmed, and is neither a dry run nor cancelled", async () => {
    const server = serverWith();
    const trim = (options: Partial<UpdateStreamsOptions>) => server.update({ max_msgs: 1 }, [], options);
    assert.equal((await trim({ agree: async () => false }))?.status, "failed");
    assert.equal((await trim({ ...confirmed, dryRun: true }))?.status, "planned");
    await assert.rejects(trim({ ...confirmed, signal: AbortSignal.abort() }), { code: "CANCELLED" });
    assert.equal((await server.update({}))?.status, "unchanged");
    assert.equal(server.writes.length, 0);
    assert.equal((await trim(confirmed))?.status, "updated");
    assert.equal(server.writes.length, 1);
  });

  it("writes nothing if a part is refused, or the losses cannot be measured", async () => {
    const cases: [LiveSketch, Settings, string][] = [
      [{}, { storage: "memory" }, "RESTORE_REFUSED"],
      [{ missing: ["ship"] }, { max_msgs: 1 }, "RESTORE_REFUSED"],
      [{ consumers: [consumer({ ack_policy: "none" })] }, { max_msgs: 1 }, "RESTORE_REFUSED"],
      [{ api: { findStream: failingWith("TIMEOUT") } }, {}, "TIMEOUT"],
      [{ api: { consumers: failingWith("TIMEOUT") } }, {}, "TIMEOUT"],
      [{ api: { request: failingWith("CONNECTION_LOST") } }, { max_age: 15 * minuteNs }, "CONNECTION_LOST"],
    ];
    for (const [live, wanted, code] of cases) {
      const server = serverWith(live);
      assert.deepEqual(
        [(await server.update(wanted, [consumer()], confirmed))?.error?.code, server.writes],
        [code, []],
      );
    }
  });

  it("does not overwrite a change that was made during the confirmation", async () => {
    const server = serverWith();
    const agree = (): boolean => {
      server.config = { ...server.config, description: "edited" };
      return true;
    };
    assert.deepEqual(
      [(await server.update({ max_msgs: 1 }, [], { agree }))?.error?.code, server.writes],
      ["SOURCE_CHANGED", []],
    );
  });

  it("sets interest retention and lower consumer limits only after the consumers", async () => {
    for (const [field, before, after] of [
      ["retention", "limits", "interest"],
      ["consumer_limits", undefined, { max_ack_pending: 1 }],
      ["consumer_limits", { max_ack_pending: 2 }, { max_ack_pending: 1 }],
    ] as const) {
      const server = serverWith({ config: { [field]: before } });
      await server.update({ [field]: after, description: "new" }, [consumer({ max_ack_pending: 1 })]);
      assert.deepEqual(
        server.writes.map((config) => config.durable_name ?? config[field]),
        [before, "ship", after],
      );
    }
  });

  it("keeps limits retention if a consumer cannot be created", async () => {
    const server = serverWith({ api: { request: failingWith("API_ERROR") } });
    const result = await server.update({ retention: "interest", description: "new" }, [consumer()]);
    assert.deepEqual([result?.error?.context.changed, server.config.retention], [["stream configuration"], "limits"]);
  });

  it("keeps limits retention if the request for a consumer is lost", async () => {
    const server = serverWith({
      consumers: [consumer({}, { name: "other" })],
      api: { request: failingWith("TIMEOUT") },
    });
    const result = await server.update({ retention: "interest" }, [consumer()]);
    assert.deepEqual([result?.error?.code, server.config.retention], ["TIMEOUT", "limits"]);
  });

  it("continues if only the response for a consumer is lost", async () => {
    const consumers = [consumer({}, { name: "other" })];
    const request = (): Promise<never> => {
      consumers.push(consumer());
      return failingWith("TIMEOUT")();
    };
    const server = serverWith({ api: { request, consumers: async () => ({ consumers, missing: [] }) } });
    assert.equal((await server.update({ retention: "interest" }, [consumer()]))?.status, "updated");
  });

  it("reads the result back after a timeout", async () => {
    for (const method of ["updateStream", "request"]) {
      const server = serverWith({ api: { [method]: failingWith("TIMEOUT") } });
      assert.equal((await server.update({ description: "new" }, [consumer()]))?.error?.code, "RESTORE_MISMATCH");
    }
  });
});
