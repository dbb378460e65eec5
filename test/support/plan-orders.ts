import assert from "node:assert/strict";
import type { ArchiveFacts } from "../../src/formats/directory/archive-facts.ts";
import type { AccountInfo, StreamConfig } from "../../src/jetstream/api-types.ts";
import { parseServerVersion, type ServerVersion } from "../../src/jetstream/server-version.ts";
import { planRestore } from "../../src/restore/plan/plan-restore.ts";
import type { RestoreOptions, RestorePlan, RestoreSource, RestoreTarget } from "../../src/restore/plan/restore-plan.ts";

export const facts: ArchiveFacts = {
  format: "v1",
  decodedBytes: 1_000_000,
  messages: 100,
  firstSequence: 1,
  lastSequence: 100,
  firstTime: "2026-01-01T00:00:00.000000000Z",
  lastTime: "2026-01-02T00:00:00.000000000Z",
  streamLastSequence: 100,
  largestGap: 0,
  ttlMessages: 0,
  resurrects: 0,
  lastSequenceBefore210: 100,
  needsIndex: false,
  indexMatches: true,
  trailingZeros: false,
  acknowledged: 0,
  samples: [1, 100],
  consumers: [],
};
export const config: StreamConfig = { name: "ORDERS", subjects: ["orders.>"], storage: "file", num_replicas: 1 };
export const account: AccountInfo = {
  memory: 0,
  storage: 0,
  streams: 0,
  consumers: 0,
  limits: { max_memory: -1, max_storage: -1, max_streams: -1, max_consumers: -1 },
};

function version(text: string): ServerVersion {
  const parsed = parseServerVersion(text);
  assert.ok(parsed);
  return parsed;
}

/** Plans the restore of a small stream to an empty single server, with the given changes. */
export function planOrders(change: {
  readonly source?: Partial<RestoreSource>;
  readonly facts?: Partial<ArchiveFacts>;
  readonly config?: Partial<StreamConfig>;
  readonly target?: Partial<RestoreTarget>;
  readonly options?: Partial<RestoreOptions>;
  readonly version?: string;
}): RestorePlan {
  return planRestore(
    {
      config: { ...config, ...change.config },
      facts: { ...facts, ...change.facts },
      expired: 0,
      ...change.source,
    },
    {
      version: version(change.version ?? "2.14.6"),
      clustered: false,
      account,
      streams: [],
      missing: [],
      maxPayload: 1_048_576,
      ...change.target,
    },
    { ifExists: "fail", ...change.options },
  );
}
