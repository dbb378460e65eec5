import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { offlineStreamHint } from "../../hints/offline-stream-hint.ts";
import { undoHint } from "../../hints/undo-hint.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { type Holder, holderOf, isUnfilled, leftoversOf } from "../../jetstream/name-holder.ts";
import { leftoverText } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Verdict } from "../../source/evaluate-stream.ts";
import type { Choices } from "../plan/choices.ts";
import type { Refusal, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { isAbandoned } from "../send/is-abandoned.ts";
import { isStub } from "../send/remove-half-made.ts";

/**
 * A stream in a restore of all accounts. Such a run keeps no journal of streams, so only a comparison with the backup
 * shows whether the stream is already restored.
 */
export interface BackedUpStream {
  readonly stream: string;
  /** Undefined if the backup cannot be read. */
  readonly backup?: { readonly config: StreamConfig; readonly lastTime: string | null } | undefined;
  /** A merge of it has begun, and has not ended. */
  readonly isMerging: boolean;
  /** Compares a live stream with the backup. */
  judge(info: StreamInfo): Promise<Verdict>;
}

/** `isContinued`: an earlier run of the same restore was interrupted. */
export type RunState = Pick<Choices, "ifExists"> & { readonly isContinued: boolean };

/** Describes whatever currently has the name of a stream that is to be restored. */
export interface NameState {
  readonly stream: string;
  readonly holder: Holder;
  /** The temporary streams that an interrupted restore of it has left. */
  readonly temporaries: readonly string[];
  /** The live stream has no message that is newer than the backup. */
  readonly isUnused: boolean;
  /** The live stream has a subject of the backup, so publishers may have reached it. */
  readonly takesMessages: boolean;
  /** A cluster has stored it from a transfer that broke off, and will never start it. */
  readonly isAbandoned: boolean;
  /** The result of the comparison with the backup. Undefined if the decision does not need it. */
  readonly verdict: Verdict | undefined;
}

export interface Decision {
  /** `back`: the stream is already restored. `finish`: it only lacks its final configuration. */
  readonly action: "create" | "merge" | "back" | "finish" | "skip" | "refuse";
  /** The streams of an interrupted run that must be deleted. */
  readonly leftovers?: readonly string[];
  readonly refusal?: Refusal;
  readonly warning?: string;
}

const exists: Refusal = {
  code: "exists",
  text: "a stream with this name already exists and does not match the backup",
  hint: `${undoHint} Otherwise, pass ${Flag.ifExists} merge to merge the backup into the existing stream, or ${Flag.ifExists} skip to skip the stream.`,
};

const bareName: Refusal = {
  code: "bare-name",
  text: "the stream is registered in the cluster, but no server hosts it",
  hint: `If no other restore of this stream is running, pass ${Flag.ifExists} merge.`,
};

/** Decides whether to create, merge, skip or refuse a stream. Throws STREAM_OFFLINE, and API and backup errors. */
export async function decideStream(
  session: Session,
  target: RestoreTarget,
  wanted: BackedUpStream,
  run: RunState,
): Promise<Decision> {
  // Only a merge can tell what it has saved, and which temporary streams it needs.
  if (wanted.isMerging) return { action: "merge" };
  return decideByName(await readNameState(session, target, wanted, run), run);
}

async function readNameState(
  session: Session,
  target: RestoreTarget,
  wanted: BackedUpStream,
  run: RunState,
): Promise<NameState> {
  const { stream, backup } = wanted;
  const info = targetStreams(target).byName.get(stream);
  const isUnresponsive = !info && target.missing.includes(stream);
  const holder = holderOf(isUnresponsive ? await classifyUnresponsive(session, stream) : info);
  const temporaries = leftoversOf(target.streams, stream).flatMap(({ kind, name }) => (kind === "origin" ? name : []));
  const isUnused = !info?.state.messages || Date.parse(info.state.last_ts) <= Date.parse(backup?.lastTime ?? "");
  const takesMessages = info?.config.subjects?.some((subject) => backup?.config.subjects?.includes(subject)) ?? false;
  const state = { stream, holder, temporaries, isUnused, takesMessages, isAbandoned: false, verdict: undefined };
  if (!info || holder.kind === "creating") return state;

  const mayBeAbandoned = !isUnfilled(holder) && run.isContinued && isUnused;
  if (mayBeAbandoned && (await isAbandoned(session.api, info))) return { ...state, isAbandoned: true };
  // The comparison reads messages, so it is skipped where the decision does not depend on it.
  const needsComparison = isUnfilled(holder) ? takesMessages : run.ifExists !== "merge";
  return needsComparison ? { ...state, verdict: await wanted.judge(info) } : state;
}

/** A stub is a name that no server hosts. If that cannot be shown, the stream must be assumed to exist. */
async function classifyUnresponsive(session: Session, stream: string): Promise<"stub" | "silent"> {
  return (await isStub(session, stream).catch(() => false)) ? "stub" : "silent";
}

/** Throws STREAM_OFFLINE. Pure. */
export function decideByName(state: NameState, run: RunState): Decision {
  const { stream, holder, temporaries: leftovers } = state;
  const isMerge = run.ifExists === "merge";
  const restore: Decision = { action: isMerge ? "merge" : "create", leftovers };
  const deleteAndRestore: Decision = { ...restore, leftovers: [stream, ...leftovers] };
  switch (holder.kind) {
    case "nobody":
      return restore;
    case "silent":
      throw new RelightError("STREAM_OFFLINE", "a stream with this name already exists but did not respond", {
        hint: offlineStreamHint,
      });
    case "stub":
      if (run.isContinued) return deleteAndRestore;
      return isMerge ? restore : { action: "refuse", refusal: bareName };
    case "creating":
      return isMerge ? restore : deleteAndRestore;
    case "incomplete":
    case "temporary": {
      if (state.verdict === "back") return { action: "finish", leftovers };
      if (!state.takesMessages || state.isUnused) return deleteAndRestore;
      const text = leftoverText({ name: stream, of: stream, kind: "half-made" });
      return {
        action: "refuse",
        refusal: { code: "half-made", text, hint: "Back up the stream's new messages first." },
      };
    }
    case "open":
    case "blocked":
    case "closed":
      if (state.isAbandoned) return deleteAndRestore;
      return isMerge ? restore : decideByVerdict(state, run);
  }
}

function decideByVerdict(
  { verdict, temporaries: leftovers }: NameState,
  { ifExists, isContinued }: RunState,
): Decision {
  if (verdict === "back") return { action: "back", leftovers };
  if (verdict === "unproven") {
    const warning =
      "the interrupted run is assumed to have restored this stream, but no messages remain to verify this";
    return { action: "back", leftovers, warning };
  }
  // Publishers may have written to the partial stream of an interrupted transfer. A merge keeps their messages.
  if (verdict === "partial" && isContinued) return { action: "merge", leftovers };
  return ifExists === "skip" ? { action: "skip" } : { action: "refuse", refusal: exists };
}
