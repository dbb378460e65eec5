import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ArchiveFacts } from "../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { parseServerVersion, type ServerVersion } from "../jetstream/server-version.ts";
import type { ExtractPlan, ExtractPlanOptions, ExtractSource, Self, StoreState } from "./extract-plan.ts";
import { planExtract } from "./plan-extract.ts";

const facts: ArchiveFacts = {
  format: "v1",
  decodedBytes: 1_000_000,
  messages: 100,
  firstSequence: 11,
  lastSequence: 110,
  firstTime: "2026-01-01T00:00:00.000000000Z",
  lastTime: "2026-01-02T00:00:00.000000000Z",
  streamLastSequence: 110,
  largestGap: 0,
  ttlMessages: 0,
  resurrects: 0,
  lastSequenceBefore210: 110,
  needsIndex: false,
  indexMatches: true,
  trailingZeros: false,
  acknowledged: 0,
  samples: [11, 110],
  consumers: [],
};
const config: StreamConfig = { name: "ORDERS", subjects: ["orders.>"], storage: "file", num_replicas: 1 };
const store: StoreState = {
  directory: "/data",
  kind: "store",
  raft: undefined,
  accounts: ["$G"],
  streams: [],
  encrypted: false,
  indexed: false,
  owner: { uid: 1000, gid: 1000 },
  users: { checked: true, inUse: [], unclear: [] },
};
const version = (text: string): ServerVersion => {
  const parsed = parseServerVersion(text);
  assert.ok(parsed);
  return parsed;
};

function plan(change: {
  readonly source?: Partial<ExtractSource>;
  readonly facts?: Partial<ArchiveFacts>;
  readonly config?: Readonly<Record<string, unknown>>;
  readonly store?: Partial<StoreState>;
  readonly options?: ExtractPlanOptions;
  readonly self?: Self;
}): ExtractPlan {
  return planExtract(
    {
      config: { ...config, ...change.config },
      facts: { ...facts, ...change.facts },
      created: "2026-01-01T00:00:00.5Z",
      expired: 0,
      now: Date.parse("2026-11-24T00:00:00Z"),
      ...change.source,
    },
    { ...store, ...change.store },
    change.options ?? {},
    change.self ?? { uid: 1000 },
  );
}

const codes = (change: Parameters<typeof plan>[0]): readonly string[] => plan(change).refusals.map(({ code }) => code);

describe("the plan of an extraction", () => {
  it("has the path and content of the stream, and no notes if there is nothing to report", () => {
    const planned = plan({});
    assert.equal(planned.action, "extract");
    assert.equal(planned.path, "/data/jetstream/$G/streams/ORDERS");
    assert.deepEqual([planned.changes, planned.notes, planned.refusals], [[], [], []]);
    assert.deepEqual(planned.config, config);
    assert.equal(planned.created, "2026-01-01T00:00:00.5Z");
    assert.deepEqual(planned.expected, {
      messages: 100,
      firstSequence: 11,
      lastSequence: 110,
      streamLastSequence: 110,
      consumers: [],
    });
    const other = plan({ options: { account: "APP", name: "COPY" } });
    assert.equal(other.path, "/data/jetstream/APP/streams/COPY");
    assert.equal(other.config.name, "COPY");
    assert.deepEqual(other.changes, ['name is changed from "ORDERS" to "COPY"']);
    assert.match(other.notes[0] ?? "", /account "APP" not found/);
  });

  it("adapts the configuration to a standalone server, and reports the changes", () => {
    const { config: is, changes } = plan({
      config: {
        num_replicas: 3,
        storage: "memory",
        first_seq: 11,
        metadata: { "_nats.req.level": "4", "_nats.ver": "2.14.6", team: "a" },
        allow_batched: true,
      },
      options: { version: version("2.12.8") },
    });
    assert.deepEqual(is, { ...config, num_replicas: 1, storage: "file", metadata: { team: "a" } });
    assert.deepEqual(changes, [
      "allow_batched is omitted (not supported by nats-server 2.12.8)",
      "storage is changed from memory to file to preserve the messages",
      "num_replicas is changed from 3 to 1 because the server is not clustered",
      "first_seq 11 is omitted because it could cause the server to purge the stream",
    ]);
  });

  it("keeps first_seq if it is before the first message", () => {
    assert.equal(plan({ config: { first_seq: 10 } }).config.first_seq, 10);
    const empty = { messages: 0, firstSequence: 0, lastSequence: 0, streamLastSequence: 999 };
    assert.equal(plan({ facts: empty, config: { first_seq: 1000 } }).config.first_seq, undefined);
  });

  it("keeps all fields without a version, and names those that not every server knows", () => {
    const { config: is, notes } = plan({ config: { compression: "s2", brand_new: 1 } });
    assert.deepEqual([is.compression, is.brand_new], ["s2", 1]);
    assert.match(notes.join(), /uses compression, brand_new.*--for-server/);
  });

  it("removes settings of consumers that a server could not load", () => {
    const consumers = [
      { name: "a", config: { num_replicas: 3, metadata: { "_nats.req.level": "1" } } },
      { name: "b", config: { filter_subjects: ["x", "y"] } },
    ];
    assert.deepEqual(plan({ facts: { consumers } }).changes, ['consumer "a": num_replicas is changed from 3 to 1']);
    assert.deepEqual(plan({ facts: { consumers }, options: { version: version("2.9.25") } }).changes, [
      'consumer "a": num_replicas is changed from 3 to 1',
      'consumer "b": filter_subjects is omitted (not supported by nats-server 2.9.25), so the consumer will receive all subjects',
    ]);
  });

  it("refuses directories that are not the store of a standalone server", () => {
    assert.deepEqual(codes({ store: { kind: "missing" } }), ["no-store"]);
    assert.deepEqual(codes({ store: { kind: "other" } }), ["no-store"]);
    assert.deepEqual(codes({ store: { kind: "inside" } }), ["inside-store"]);
    assert.deepEqual(codes({ store: { kind: "empty" } }), []);
    assert.deepEqual(codes({ store: { raft: "jetstream/SYS/_js_" } }), ["clustered"]);
    const inUse = [{ pid: 7, program: "nats-server", evidence: "store_dir from the command line" }];
    const { refusals } = plan({ store: { users: { ...store.users, inUse } } });
    assert.deepEqual(
      refusals.map(({ code, text }) => [code, text]),
      [["in-use", "/data is in use by nats-server (PID 7, store_dir from the command line)"]],
    );
  });

  it("has a note if it is not clear whether the store is in use", () => {
    const unclear = [{ pid: 7, program: "nats-server", evidence: "keeps to itself" }];
    assert.match(
      plan({ store: { users: { ...store.users, unclear } } }).notes.join(),
      /PID 7\) may be using the store directory \(keeps/,
    );
    assert.match(
      plan({ store: { users: { ...store.users, checked: false } } }).notes.join(),
      /cannot detect running servers/,
    );
  });

  it("refuses files that the server's user could not read; root changes their owner", () => {
    assert.deepEqual(codes({ self: { uid: 1001 } }), ["owner"]);
    assert.deepEqual(plan({ self: { uid: 0 } }).owner, { uid: 1000, gid: 1000 });
    assert.equal(plan({}).owner, undefined);
    assert.equal(plan({ self: { uid: 0 }, store: { owner: { uid: 0, gid: 0 } } }).owner, undefined);
  });

  it("refuses unsafe names, and names that are taken", () => {
    for (const name of ["", "a.b", "a b", "..", "a/b", "a\\b", "a*", "a>", "a\0b", "a".repeat(256)]) {
      assert.deepEqual(codes({ options: { name } }), ["name"], name);
    }
    for (const account of ["", "..", ".", "a/b", "../$G", "$SYS", "a\nb"]) {
      assert.deepEqual(codes({ options: { account } }), ["account"], account);
    }
    assert.deepEqual(codes({ options: { name: "Ünïcode-1_x", account: "my.account" } }), []);
    const taken = { streams: [{ name: "ORDERS", subjects: ["orders.>"] }] };
    assert.deepEqual(codes({ store: taken }), ["exists"]);
    // Another name is not enough, because the subjects overlap too.
    assert.deepEqual(codes({ store: taken, options: { name: "COPY" } }), ["subjects"]);
  });

  it("refuses overlapping subjects, because the server would load only one of the two streams", () => {
    const streams = [
      { name: "OTHER", subjects: ["*.new"] },
      { name: "FAR", subjects: ["far"] },
    ];
    assert.match(
      plan({ store: { streams } }).refusals[0]?.text ?? "",
      /"orders\.>" overlaps with "\*\.new" in stream "OTHER"/,
    );
    const unread = [{ name: "HIDDEN", subjects: undefined }];
    assert.match(
      plan({ store: { streams: unread, encrypted: true } }).notes.join("; "),
      /encrypted.*cannot check.*HIDDEN/,
    );
  });

  it("refuses a stream that max_age would empty, unless max_age is lifted", () => {
    const aged = { config: { max_age: 1e9 }, source: { expired: 100, config: { ...config, max_age: 1e9 } } };
    assert.deepEqual(codes(aged), ["max-age"]);
    assert.match(plan({ ...aged, source: { ...aged.source, expired: 40 } }).notes.join(), /40 of 100 .*--lift-max-age/);
    const lifted = plan({ ...aged, source: { ...aged.source, expired: 0 }, options: { liftMaxAge: true } });
    assert.deepEqual([lifted.action, lifted.config.max_age, lifted.changes], ["extract", 0, ["max_age is removed"]]);
  });

  it("writes an index if the server reads it, and only into a store that is known to be unencrypted", () => {
    assert.equal(plan({ options: { version: version("2.10.0") } }).index, false);
    assert.equal(plan({ options: { version: version("2.10.0") }, store: { indexed: true } }).index, true);
    assert.equal(plan({ options: { version: version("2.9.25") }, store: { indexed: true } }).index, false);
    assert.deepEqual([plan({}).index, plan({ store: { indexed: true } }).index], [false, true]);
    assert.equal(plan({ store: { indexed: true, encrypted: true } }).index, false);
    const large = { decodedBytes: 1e9 };
    assert.match(plan({ facts: large }).notes.join(), /scan all messages on first startup/);
    assert.deepEqual(plan({ facts: large, store: { indexed: true } }).notes, []);
  });

  it("recognises the accounts of a server in operator mode by their public keys", () => {
    const key = `A${"B".repeat(55)}`;
    const inOperatorMode = { accounts: [key] };
    assert.deepEqual(codes({ store: inOperatorMode }), ["account"]);
    assert.match(plan({ store: inOperatorMode }).refusals[0]?.hint ?? "", new RegExp(`--account ${key}`));
    assert.deepEqual(codes({ store: inOperatorMode, options: { account: key } }), []);
    assert.deepEqual(codes({ store: { accounts: [key, "$G"] } }), [], "it was not always in operator mode");
    assert.match(
      plan({ store: { accounts: ["APP"] } }).notes.join(),
      /account "\$G" not found.*existing accounts: APP/,
    );
  });

  it("warns if nats-server 2.9 does not find the last sequence of a stream", () => {
    const options = { version: version("2.9.25") };
    const empty = { messages: 0, firstSequence: 0, lastSequence: 0, streamLastSequence: 999 };
    assert.equal(plan({ facts: empty, options }).emptyAs29, true);
    assert.equal(plan({ facts: empty, options: { version: version("2.10.0") } }).emptyAs29, false);
    assert.match(plan({ facts: empty }).notes.join(), /last sequence is 999\. .*--for-server 2\.9/);
    assert.match(plan({ facts: { streamLastSequence: 5000 }, options }).notes.join(), /2\.9 cannot detect/);
    assert.deepEqual(plan({ facts: { streamLastSequence: 1110 }, options }).notes, []);
  });

  it("has notes about what the server will do when it starts", () => {
    const notes = plan({
      facts: { acknowledged: 3, ttlMessages: 4, largestGap: 5e9, lastTime: "2026-11-23T23:59:30.000000000Z" },
      config: { retention: "workqueue", allow_msg_ttl: true, sources: [{ name: "X" }] },
      source: { created: undefined },
    }).notes.join("; ");
    assert.match(notes, /no stream creation time/);
    assert.match(notes, /4 messages with a TTL/);
    assert.match(notes, /up to 3 acknowledged messages will be removed/);
    assert.match(notes, /resume copying from its origin streams/);
    assert.match(notes, /Start the server after 2026-11-24 00:01:30 UTC/);
  });
});
