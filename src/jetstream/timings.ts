import type { Patience } from "../system/until.ts";

/** How long servers need for what they do by themselves. Each wait for a server takes its limit from here. */
export const timings = {
  /** A group without a leader elects one within 4 to 9 s. A split vote or a busy machine takes several rounds. */
  election: { withinMs: 30_000, everyMs: 50, longestPauseMs: 250 },
  /** After a restart of all servers, every stream and consumer holds its election at the same time. */
  restart: { withinMs: 60_000, everyMs: 250 },
  /** A mirror or source that has not reached its origin tries again after 10 s or more. */
  reachOrigin: { withinMs: 45_000, everyMs: 250 },
  /** A leader that steps down names its successor, so this is quicker than an election. */
  stepDown: { withinMs: 5_000, everyMs: 250 },
  /** Until each replica of a stream has led it once. A new leader first applies its backlog. */
  leaderRotation: { withinMs: 60_000, everyMs: 50, longestPauseMs: 100 },
  /** A consumer's leader may have a message a moment before the stream's leader has stored it. */
  leaderCatchesUp: { withinMs: 1_000, everyMs: 100 },
  /** Until every server of a busy cluster knows a new stream or consumer. */
  assignment: { withinMs: 10_000, everyMs: 100 },
  /** Until all replicas have a change. It is enough to copy a few GB from one server to another. */
  replication: { withinMs: 15_000, everyMs: 250 },
  /** A follower whose first request for a restored stream's messages was lost repeats it after 5 s. */
  catchUpStart: { withinMs: 6_500, everyMs: 250 },
  /** Replicas whose lag has not fallen for this long are stuck. */
  catchUpStall: { withinMs: 30_000, everyMs: 100, longestPauseMs: 1_000 },
  /** Each replica of a consumer takes a Raft snapshot on a timer of 2 to 3 minutes. */
  consumerSnapshot: { withinMs: 183_000, everyMs: 10_000 },
  /** Two rounds of an election. A group that has no leader after them is stuck. */
  twoElections: { withinMs: 20_000, everyMs: 250 },
  /** Like `cutOffRestore`, with a margin for one who does not know when the last chunk was sent. */
  abandonedRestore: { withinMs: 15_000, everyMs: 250 },
  /** A server gives up a restore 5 s after its last chunk, and then removes or completes the stream. */
  cutOffRestore: { withinMs: 7_000, everyMs: 250 },
  /** The least of `cutOffRestore`, for one who cannot see its end and so always waits that long. */
  cutOffRestoreUnseen: { withinMs: 6_000, everyMs: 1_000 },
  /** Until an account has JetStream after its JWT was pushed. A leaf node has to connect first. */
  pushedAccount: { withinMs: 45_000, everyMs: 50, longestPauseMs: 1_000 },
  /** A server that has just started counts as full until it has reported its resources. */
  resourcesKnown: { withinMs: 8_000, everyMs: 100 },
  /** A new cluster has no peers yet, or the server is removing the directory of the account's last deleted stream. */
  streamCreation: { withinMs: 5_000, everyMs: 100 },
  /** Each attempt waits for its own time-out, so no pause lies between them. */
  streamDeletion: { withinMs: 30_000, everyMs: 0 },
  /** A listed stream or consumer may be "not found" while servers start, and just after it was created. */
  listedButNotFound: { withinMs: 3_000, everyMs: 250 },
  /** A pull that waits for messages ends after 30 s, unless its client has chosen otherwise. */
  pullsEnd: { withinMs: 40_000, everyMs: 100 },
  /** A worker acknowledges a job within `ack_wait`, which is 30 s by default. */
  jobsEnd: { withinMs: 40_000, everyMs: 250 },
  /** The same while publishers are blocked. */
  blockedJobsEnd: { withinMs: 10_000, everyMs: 100 },
  /** Until the clients of a consumer pull again that try at once, or their server has noticed that they listen. */
  clientsReturn: { withinMs: 2_000, everyMs: 50, longestPauseMs: 250 },
  /** Until a worker pulls again that waits for a missed heartbeat. */
  workersReturn: { withinMs: 60_000, everyMs: 250, longestPauseMs: 700 },
  /** A connection that has lost its server tries each one at this pace. It is enough for a server to restart. */
  reconnect: { withinMs: 30_000, everyMs: 500 },
  /** A connection whose user is refused: the next user may not be ready, or a server that starts may lack the account. */
  refusedUser: { withinMs: 15_000, everyMs: 500, longestPauseMs: 4_000 },
  /** A server that restarts while a stream is read from it. */
  comingBack: { withinMs: 30_000, everyMs: 100 },
  /**
   * A server before 2.15 makes one snapshot of a stream at a time. Most often the other one's receiver is gone, which the
   * server notices after 2 to 5 s.
   */
  otherSnapshot: { withinMs: 12_000, everyMs: 500 },
} as const satisfies Record<string, Patience>;
