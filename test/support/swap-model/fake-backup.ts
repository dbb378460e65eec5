import type { ArchiveFacts } from "../../../src/formats/directory/archive-facts.ts";
import type { StreamInfo } from "../../../src/jetstream/api-types.ts";
import { describeTargetServer } from "../../../src/restore/plan/observe-target.ts";
import { type PreparedRestore, prepareRestore } from "../../../src/restore/plan/prepare-restore.ts";
import { verifyRestore } from "../../../src/restore/plan/read-content.ts";
import type { RestoreTarget } from "../../../src/restore/plan/restore-plan.ts";
import type { BackupSource } from "../../../src/source/backup-source.ts";
import { type FakeServer, streamInfo, unlimitedAccount } from "./fake-server.ts";

/** The description of a v2 backup of a stream. It has no messages. `onVerify` may throw to simulate damage. */
export function backupOf({ config, created, state }: StreamInfo, onVerify = (): unknown => undefined): BackupSource {
  const facts: ArchiveFacts = {
    format: "v2",
    decodedBytes: 0,
    messages: state.messages,
    firstSequence: state.first_seq,
    lastSequence: state.last_seq,
    firstTime: state.first_ts,
    lastTime: state.last_ts,
    streamLastSequence: state.last_seq,
    largestGap: 0,
    ttlMessages: 0,
    resurrects: 0,
    lastSequenceBefore210: state.last_seq,
    needsIndex: false,
    indexMatches: true,
    trailingZeros: false,
    acknowledged: 0,
    samples: [state.first_seq, state.last_seq],
    consumers: [],
  };
  const verify = async () => {
    onVerify();
    return { facts, expired: 0 };
  };
  const description = {
    config,
    created,
    facts,
    storedBytes: 0,
    warnings: [],
    inexact: [],
    archive: { unarchived: [], verify },
  };
  return {
    stream: config.name,
    location: `backups/${config.name}`,
    describe: async () => description,
    close: async () => {},
  } as unknown as BackupSource;
}

export const targetOf = (server: FakeServer): RestoreTarget => ({
  ...describeTargetServer(server.api),
  account: unlimitedAccount,
  streams: [...server.streams.values()],
  missing: [],
});

/** Runs the real planner for a backup of `backedUp`. The plan replaces the stream if the target has it. */
export async function planFor(target: RestoreTarget, backedUp = streamInfo({}, 20, 10)): Promise<PreparedRestore> {
  const source = backupOf(backedUp);
  return await verifyRestore(prepareRestore(source, await source.describe(), target, { ifExists: "replace" }), {});
}
