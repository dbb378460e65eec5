import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { offlineStreamHint } from "../../hints/offline-stream-hint.ts";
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

/** A stream of a run that has no journal, so that only its backup tells whether it is back. */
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

/** What has the name of a stream that is to be restored. */
export interface NameState {
  readonly stream: string;
  readonly holder: Holder;
  /** The temporary streams that an interrupted restore of it has left. */
  readonly temporaries: readonly string[];
  /** It has no message that is newer than the backup. */
  readonly isUnused: boolean;
  /** It has a subject of the backup, so it may have taken messages. */
  readonly takesMessages: boolean;
  /** A cluster has stored it from a transfer that broke off, and will never start it. */
  readonly isAbandoned: boolean;
  /** Undefined if it does not matter. */
  readonly verdict: Verdict | undefined;
}

export interface Decision {
  /** `back`: the account has it already. `finish`: an interrupted run has left only its configuration to be set. */
  readonly action: "create" | "merge" | "back" | "finish" | "skip" | "refuse";
  /** The streams that an interrupted run has left, and that are in the way. */
  readonly leftovers?: readonly string[];
  readonly refusal?: Refusal;
  readonly warning?: string;
}

const exists: Refusal = {
  code: "exists",
  text: "a stream with this name already exists and does not match the backup",
  hint: `Pass ${Flag.ifExists} merge to merge the backup into the existing stream, or ${Flag.ifExists} skip to skip the stream.`,
};

const bareName: Refusal = {
  code: "bare-name",
  text: "the stream is registered in the cluster, but no server hosts it",
  hint: `If no other restore of this stream is running, pass ${Flag.ifExists} merge.`,
};

/** Reads what has a stream's name, and decides. Throws STREAM_OFFLINE, and what the API and the backup throw. */
export async function decideStream(
  session: Session,
  target: RestoreTarget,
  wanted: BackedUpStream,
  run: RunState,
): Promise<Decision> {
  // Only a merge can tell what it has saved, and which temporary streams it needs.
  if (wanted.isMerging) return { action: "merge" };
  return decideByName(await readName(session, target, wanted, run), run);
}

async function readName(
  session: Session,
  target: RestoreTarget,
  wanted: BackedUpStream,
  run: RunState,
): Promise<NameState> {
  const { stream, backup } = wanted;
  const info = targetStreams(target).byName.get(stream);
  const isListed = !info && target.missing.includes(stream);
  const holder = holderOf(isListed ? ((await isStub(session, stream).catch(() => false)) ? "stub" : "silent") : info);
  const temporaries = leftoversOf(target.streams, stream).flatMap(({ kind, name }) => (kind === "origin" ? name : []));
  const isUnused = !info?.state.messages || Date.parse(info.state.last_ts) <= Date.parse(backup?.lastTime ?? "");
  const takesMessages = info?.config.subjects?.some((subject) => backup?.config.subjects?.includes(subject)) ?? false;
  const name = { stream, holder, temporaries, isUnused, takesMessages, isAbandoned: false, verdict: undefined };
  if (!info || holder.kind === "creating") return name;
  if (isUnfilled(holder)) return takesMessages ? { ...name, verdict: await wanted.judge(info) } : name;
  if (run.isContinued && isUnused && (await isAbandoned(session.api, info))) return { ...name, isAbandoned: true };
  return run.ifExists === "merge" ? name : { ...name, verdict: await wanted.judge(info) };
}

/** Throws STREAM_OFFLINE. Pure. */
export function decideByName(name: NameState, run: RunState): Decision {
  const { stream, holder, temporaries: leftovers } = name;
  const isMerge = run.ifExists === "merge";
  const restore: Decision = { action: isMerge ? "merge" : "create", leftovers };
  const restoreAnew: Decision = { ...restore, leftovers: [stream, ...leftovers] };
  switch (holder.kind) {
    case "nobody":
      return restore;
    case "silent":
      throw new RelightError("STREAM_OFFLINE", "a stream with this name already exists but did not respond", {
        hint: offlineStreamHint,
      });
    case "stub":
      if (run.isContinued) return restoreAnew;
      return isMerge ? restore : { action: "refuse", refusal: bareName };
    case "creating":
      return isMerge ? restore : restoreAnew;
    case "incomplete":
    case "temporary": {
      if (name.verdict === "back") return { action: "finish", leftovers };
      if (!name.takesMessages || name.isUnused) return restoreAnew;
      const text = leftoverText({ name: stream, of: stream, kind: "half-made" });
      return {
        action: "refuse",
        refusal: { code: "half-made", text, hint: "Back up the stream's new messages first." },
      };
    }
    case "open":
    case "blocked":
    case "closed":
      if (name.isAbandoned) return restoreAnew;
      return isMerge ? restore : decideByVerdict(name, run);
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
  // Publishers may be using what a transfer that broke off has left. A merge keeps their messages.
  if (verdict === "partial" && isContinued) return { action: "merge", leftovers };
  return ifExists === "skip" ? { action: "skip" } : { action: "refuse", refusal: exists };
}
