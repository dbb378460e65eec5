import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  created,
  ledgerEntry,
  liveStream,
  newMessages,
  noAnswer,
  oldMessages,
  recreatedAt,
  replicaAt,
} from "../../../test/support/situation-parts.ts";
import { now } from "../../../test/support/sketch-situation.ts";
import { reusesSequence } from "./continuity.ts";
import type { LedgerStream } from "./ledger.ts";
import type { ObservedStream } from "./observed-stream.ts";
import { isBackupOf, isSameStream, wasRestored } from "./stream-identity.ts";

type Pair = readonly [entry: Partial<LedgerStream>, observed: Partial<ObservedStream>];
const oldReplica = (leader: string | null) => ({ replicas: [{ ...replicaAt("n2", 500, leader), created }] });

decisionTable(
  "a stream with a new creation time is the same",
  ([entry, stream]: Pair) => isSameStream(ledgerEntry(entry), liveStream(500, { created: recreatedAt, ...stream })),
  {
    "not by default": [[{}, {}], false],
    "if a follower has the old time": [[{}, oldReplica("n1")], true],
    "not if an outsider has it": [[{}, oldReplica("n2")], false],
    "not without a leader": [[{}, { ...oldReplica(null), leader: null }], false],
    "if the replica existed at the baseline": [[{ replicas: 3, countersAt: recreatedAt }, {}], true],
    "not if it is younger": [[{ replicas: 3 }, {}], false],
    "not if it is the only replica": [[{ countersAt: recreatedAt }, {}], false],
    "not if its messages differ": [
      [{ replicas: 3, countersAt: recreatedAt, counters: oldMessages(500) }, { state: newMessages(500) }],
      false,
    ],
  },
);

decisionTable(
  "a stream was restored",
  ([entry, stream]: Pair) =>
    wasRestored(
      ledgerEntry({ raftGroup: "old", ...entry }),
      liveStream(500, { created: recreatedAt, raftGroup: "new", ...stream }),
    ),
  {
    "if its group and creation time changed": [[{}, {}], true],
    "not with the same group": [[{}, { raftGroup: "old" }], false],
    "not with an unknown group": [[{}, { raftGroup: noAnswer }], false],
    "not without a recorded group": [[{ raftGroup: null }, {}], false],
    "not with an unknown creation time": [[{}, { created: noAnswer }], false],
    "not if a follower has the old time": [[{}, oldReplica("n1")], false],
  },
);

const closeTime = "2026-01-01T00:00:00.5Z";

decisionTable(
  "a backup is of a stream",
  (saved: Parameters<typeof isBackupOf>[0]) => isBackupOf(saved, [created], newMessages(5)),
  {
    "with the exact creation time": [{ created, trace: oldMessages(5) }, true],
    "with a close creation time": [{ created: closeTime }, true],
    "not if the messages differ then": [{ created: closeTime, trace: oldMessages(5) }, false],
    "not with another creation time": [{ created: recreatedAt }, false],
    "not without any evidence": [{ created: null }, false],
  },
);

decisionTable(
  "a message reuses a sequence up to 400",
  ([seq, laterMs]: readonly [number, number]) =>
    reusesSequence({ seq: 400, time: now }, seq, Date.parse(now) + laterMs),
  {
    "if the last one is newer": [[400, 1], true],
    "not if it is unchanged": [[400, 0], false],
    "not within the clock tolerance": [[399, 1_000], false],
    "beyond the clock tolerance": [[399, 1_001], true],
    "not after the recorded end": [[401, 9_000], false],
  },
);
