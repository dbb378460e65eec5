import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Context } from "../../system/context.ts";
import { nameList } from "../../text/text.ts";
import type { Pace } from "./read-ranges.ts";
import type { SequenceRun, VerifiedReplica, VerifiedStream } from "./verified-stream.ts";
import { behindIn, verifyStream } from "./verify-stream.ts";

export interface VerifyPartOptions extends Context {
  readonly api: JetStreamApi;
  readonly account: string;
  readonly stream: string;
  /** Undefined: from the stream's first message to its present last one. */
  readonly range: SequenceRun | undefined;
  /** Of all replicas together. */
  readonly maxBytes: number;
  readonly pace: Pace;
  readonly onBytes: (bytes: number) => void;
}

/** `left`: the rest of the range, which `maxBytes` did not allow to read. */
export type VerifiedPart =
  | { readonly kind: "whole"; readonly left: SequenceRun | undefined }
  /** `range` holds all differences. */
  | {
      readonly kind: "damaged";
      readonly left: SequenceRun | undefined;
      readonly servers: readonly string[];
      readonly range: SequenceRun;
    }
  /** `reason`: a few words. */
  | { readonly kind: "unread"; readonly reason: string };

/**
 * Reads a part of all replicas of a stream, for a check that nobody attends. It judges only the content, and only of a
 * stream that is healthy before and after the reading. Throws CANCELLED, CONNECTION_LOST, INTERNAL.
 */
export async function verifyPart(options: VerifyPartOptions): Promise<VerifiedPart> {
  const { api, stream, maxBytes, pace, onBytes, signal, clock } = options;
  try {
    const before = await api.streamInfo(stream);
    const obstacle = obstacleOf(before);
    if (obstacle !== undefined) return { kind: "unread", reason: obstacle };
    const [from, through] = options.range ?? [1, before.state.last_seq];
    const range: SequenceRun = [Math.max(from, before.state.first_seq), Math.min(through, before.state.last_seq)];
    if (range[0] > range[1]) return { kind: "whole", left: undefined };
    const counted = uncounted(options.account, before);
    const verified = await verifyStream({ api, counted, part: { range, maxBytes }, pace, onBytes, signal, clock });
    return judgePart(verified, range, before, await api.streamInfo(stream));
  } catch (error) {
    if (!isRelightError(error) || ["CANCELLED", "CONNECTION_LOST", "INTERNAL"].includes(error.code)) throw error;
    return { kind: "unread", reason: error.message };
  }
}

/** Why the replicas of a stream should not be compared now; undefined: they can be. Pure. */
export function obstacleOf(info: StreamInfo): string | undefined {
  const { config, cluster } = info;
  const wanted = config.num_replicas ?? 1;
  if (holderOf(info).kind !== "open") return "being restored";
  // There is nothing to compare it with, and reading a damaged block can lose the messages after the damage.
  if (wanted <= 1) return "one replica";
  if (!cluster?.leader) return "no leader";
  const followers = cluster.replicas ?? [];
  if (followers.length + 1 !== wanted) return `${followers.length + 1} of ${wanted} replicas`;
  const absent = [...followers.flatMap(({ name, offline }) => (offline ? name : [])), ...behindIn(info)];
  return absent.length > 0 ? `offline or lagging on ${nameList(absent)}` : undefined;
}

const unreadKinds = { workqueue: "work queue", interest: "interest stream", limits: "no free consumer slots" } as const;

/** What a reading of `range` shows. `before` and `after`: the stream around that reading. Pure. */
export function judgePart(
  { content, replicas }: VerifiedStream,
  [, through]: SequenceRun,
  before: StreamInfo,
  after: StreamInfo,
): VerifiedPart {
  if (content === null) return { kind: "unread", reason: unreadKinds[before.config.retention ?? "limits"] };
  const unread = replicas.find(({ notRead }) => notRead !== null);
  const left: SequenceRun | undefined = content.lastSeq < through ? [content.lastSeq + 1, through] : undefined;
  const damaged = replicas.filter((replica) => differencesOf(replica).length > 0);
  if (damaged.length === 0) {
    return unread ? { kind: "unread", reason: `${unread.server}: ${unread.notRead}` } : { kind: "whole", left };
  }
  // A restore or a server that falls behind explains a difference too.
  const obstacle = obstacleOf(after) ?? (before.created === after.created ? undefined : "recreated during the check");
  if (obstacle !== undefined) return { kind: "unread", reason: obstacle };
  const runs = damaged.flatMap(differencesOf);
  return {
    kind: "damaged",
    left,
    servers: damaged.map(({ server }) => server),
    range: runs.reduce((all, [first, last]) => [Math.min(all[0], first), Math.max(all[1], last)]),
  };
}

const differencesOf = ({ unreadable, missing, unlike }: VerifiedReplica): readonly SequenceRun[] => [
  ...unreadable,
  ...missing,
  ...unlike,
];

/** The replicas that the leader names. Their counters are left to the watch of the cluster. */
function uncounted(account: string, { config, cluster }: StreamInfo): VerifiedStream {
  const leader = cluster?.leader ?? "";
  const nothing = { counted: null, read: null, unreadable: [], missing: [], unlike: [], counters: [], notRead: null };
  const replicas = [leader, ...(cluster?.replicas ?? []).map(({ name }) => name)]
    .sort()
    .map((server): VerifiedReplica => ({ server, verdict: "unproven", ...nothing }));
  return { account, stream: config.name, verdict: "unproven", reason: "", leader, content: null, replicas };
}
