import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPolicy, isPerStream, StreamPolicies } from "../../repository/retention/policy.ts";
import { dayMs } from "../../time/duration.ts";
import type { ConfiguredPolicy, PolicyRecord } from "./recorded-policy.ts";
import { type FilePolicy, type RequestedPolicy, type ResolvedPolicy, resolvePolicy } from "./resolve-policy.ts";

/** `counts`: how many backups to keep, by pattern. */
const keeping = (last: number, counts: Record<string, number> = {}): ConfiguredPolicy => ({
  last,
  perStream: Object.entries(counts).map(([match, count]) => ({ match, last: count })),
});

const fileWith = (policy: ConfiguredPolicy | null, isScheduled = policy !== null): FilePolicy => ({
  path: "relight.yaml",
  policy,
  isScheduled,
});

function resolve(requested: RequestedPolicy, file: FilePolicy | undefined, record: PolicyRecord = {}): ResolvedPolicy {
  const resolved = resolvePolicy({ requested, file, record }) ?? assert.fail("no policy");
  checkPolicy(resolved.policy);
  return resolved;
}

/** How many backups LEDGER and LOGS keep. */
const counts = ({ policy }: ResolvedPolicy): readonly number[] =>
  ["LEDGER", "LOGS"].map((stream) => {
    const rules = new StreamPolicies(policy).rulesOf({ account: "APP", stream });
    return Math.max(...rules.map(({ last = 0, withinMs = 0 }) => (withinMs > 36_500 * dayMs ? Infinity : last)));
  });

const origins = ({ sources }: ResolvedPolicy): readonly string[] => sources.map(({ origin }) => origin);

describe("a file beside the agent's record", () => {
  const patterns = ["LEDGER", "LED*", "APP/LEDGER", "*/LEDGER"];

  it("RT-37: keeps what either keeps, however the patterns overlap", () => {
    for (const inFile of patterns) {
      for (const ofAgent of patterns) {
        for (const [fileCount, agentCount] of [
          [2, 50],
          [50, 2],
        ] as const) {
          const file = fileWith(keeping(3, { [inFile]: fileCount }));
          const record = { policy: keeping(4, { [ofAgent]: agentCount }) };
          for (const [requested, ofLogs] of [
            [{ last: 1 }, 1],
            [{}, 4],
            [{ streams: ["*"] }, 4],
          ] as const) {
            const resolved = resolve(requested, file, record);
            assert.deepEqual([counts(resolved), resolved.hasConflict], [[50, ofLogs], true]);
          }
        }
      }
    }
  });

  it("RT-37: weighs one side's stream rule against the other's global rule", () => {
    assert.deepEqual(counts(resolve({}, fileWith(keeping(3, { LEDGER: 2 })), { policy: keeping(9) })), [9, 9]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(9)), { policy: keeping(3, { LEDGER: 2 }) })), [9, 9]);
  });

  it("lets the last match of each side count, and not its longest", () => {
    const record = { policy: keeping(9, { "*": 8, LOGS: 2 }) };
    assert.deepEqual(counts(resolve({}, fileWith(keeping(1)), record)), [8, 2]);
    assert.deepEqual(counts(resolve({ last: 1 }, fileWith(keeping(1, { "L*": 7, LOGS: 3 })), record)), [8, 3]);
  });

  it("merges two global policies without a rule per stream", () => {
    const file = fileWith({ last: 2, daily: 30, momentsMs: dayMs });
    const { policy, hasConflict } = resolve({}, file, { policy: { last: 5, daily: 7, withinMs: 9 } });
    assert.deepEqual(policy, { last: 5, daily: 30, withinMs: 9, momentsMs: 2 * dayMs, streams: undefined });
    assert.deepEqual([hasConflict, isPerStream(policy)], [true, false]);
    assert.equal(resolve({}, fileWith({ last: 1 }), { policy: { last: 2 } }).policy.momentsMs, undefined);
    assert.deepEqual(resolve({ streams: ["*"] }, file).policy.streams, ["*"]);
  });

  it("keeps the longer point-in-time window of each stream", () => {
    const file = fileWith({ ...keeping(1, { LEDGER: 1 }), momentsMs: 5 });
    const windowWith = (policy: ConfiguredPolicy): number =>
      new StreamPolicies(resolve({}, file, { policy }).policy).momentsMsOf({ account: "APP", stream: "LOGS" });
    assert.deepEqual([windowWith({ last: 1 }), windowWith({ last: 1, momentsMs: 9 })], [2 * dayMs, 9]);
  });

  it("reports a conflict only for rules that apply", () => {
    const file = fileWith(keeping(3, { LEDGER: 9 }));
    const same = { policy: { momentsMs: 2 * dayMs, ...keeping(3, { LEDGER: 9 }) } };
    assert.deepEqual([origins(resolve({}, file, same)), resolve({}, file, same).hasConflict], [["file"], false]);
    const withFlags = resolve({ last: 1 }, file, { policy: keeping(7, { LEDGER: 9 }) });
    assert.deepEqual([origins(withFlags), withFlags.hasConflict], [["request", "file"], false]);
    assert.equal(resolve({}, file, { policy: keeping(3, { LOGS: 9 }) }).hasConflict, true);
    assert.deepEqual(resolve({ last: 1 }, fileWith(keeping(3)), { policy: keeping(7) }).policy, { last: 1 });
  });

  it("RT-38: removes nothing by a scheduled policy while the agent's retention is off", () => {
    for (const policy of [keeping(3), keeping(3, { LEDGER: 2 })])
      assert.deepEqual(counts(resolve({}, fileWith(policy), { policy: null })), [Infinity, Infinity]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(3), false), { policy: null })), [3, 3]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(3), false), { policy: keeping(4) })), [4, 4]);
    assert.deepEqual(counts(resolve({ last: 1 }, fileWith(keeping(3)), { policy: null })), [1, 1]);
  });

  it("has no configured policy if the file turns retention off", () => {
    const record = { policy: keeping(3, { LEDGER: 9 }) };
    assert.equal(resolvePolicy({ requested: {}, file: fileWith(null), record }), undefined);
    assert.deepEqual(counts(resolve({ last: 1 }, fileWith(null), record)), [9, 1]);
  });

  it("binds a copy only by the stream rules of its source", () => {
    const record = { policy: keeping(9, { LEDGER: 5 }), copiedFrom: "source" };
    assert.deepEqual(counts(resolve({}, fileWith(keeping(2)), record)), [5, 2]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(2)), { ...record, policy: keeping(9) })), [2, 2]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(2)), { ...record, isCopiedFromFile: true })), [2, 2]);
    assert.deepEqual(
      [counts(resolve({}, undefined, record)), origins(resolve({}, undefined, record))],
      [[5, 9], ["copy"]],
    );
  });
});

describe("the record of an earlier file", () => {
  const fromFile = keeping(6, { LEDGER: 9 });

  it("RT-36: gives way to an edited file", () => {
    assert.deepEqual(counts(resolve({ last: 1 }, fileWith(keeping(3)), { fromFile })), [1, 1]);
    assert.deepEqual(counts(resolve({}, fileWith(keeping(3, { "LED*": 2 })), { fromFile })), [2, 3]);
  });

  it("applies on a host without a file", () => {
    assert.deepEqual(counts(resolve({}, undefined, { fromFile })), [9, 6]);
    assert.deepEqual(counts(resolve({ last: 1 }, undefined, { fromFile })), [9, 1]);
    const besideAgent = resolve({}, undefined, { fromFile, policy: keeping(2) });
    assert.deepEqual([counts(besideAgent), besideAgent.hasConflict], [[9, 2], false]);
    assert.deepEqual(origins(besideAgent), ["agent", "recorded_file"]);
    for (const record of [{}, { policy: null, fromFile }])
      assert.equal(resolvePolicy({ requested: {}, record }), undefined);
  });
});

describe("a request", () => {
  const file = fileWith(keeping(3, { LEDGER: 2 }));
  const record = { policy: keeping(4, { LEDGER: 50 }) };

  it("RT-39: for the configured policy gives the same for a preview and for all streams", () => {
    assert.deepEqual(resolve({ streams: ["*"] }, file, record), resolve({}, file, record));
    assert.deepEqual(resolve({ streams: ["APP/LOGS"] }, file, record).policy.streams, ["APP/LOGS"]);
  });

  it("RT-33: for streams with rules, or for snapshots, is taken as it is", () => {
    const requested = { last: 1, streams: ["APP/LEDGER"] };
    const sources = [{ origin: "request", policy: requested, isWhole: true }];
    const overridden = [file.policy, record.policy];
    assert.deepEqual(resolve(requested, file, record), { policy: requested, sources, overridden, hasConflict: false });
    const [ofCopy] = resolve(requested, file, { ...record, copiedFrom: "source" }).overridden.slice(1);
    assert.deepEqual([ofCopy?.last, ofCopy?.perStream?.[0]?.last], [undefined, 50]);
    const only = { only: ["id"] };
    assert.deepEqual(resolve(only, file, record), { policy: only, sources: [], overridden: [], hasConflict: false });
  });
});
