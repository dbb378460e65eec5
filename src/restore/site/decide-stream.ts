import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { creationMark } from "../../jetstream/aside.ts";
import { leftoversOf, leftoverText, restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Refusal, RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { isAbandoned } from "../send/is-abandoned.ts";
import { isStub } from "../send/remove-half-made.ts";
import type { PlannedStream } from "./site-plan.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

/** After these errors the stream may be there, or a later try may work. */
export const mayPass = (error: unknown): boolean =>
  isRelightError(error, "STREAM_EXISTS", "STREAM_OFFLINE", "STREAM_NOT_FOUND", "RESTORE_FAILED") ||
  isRelightError(error, "TIMEOUT", "CONNECTION_LOST", "JETSTREAM_UNAVAILABLE");

export interface Decision {
  readonly action: PlannedStream["action"];
  /** The streams that an interrupted run has left, and that are in the way. */
  readonly leftovers?: readonly string[];
  readonly refusal?: Refusal;
  readonly warning?: string;
}

const exists: Refusal = {
  code: "exists",
  text: "a stream of this name exists, and it is not the restored backup",
  hint: `Pass ${Flag.ifExists} merge to bring the backup's messages into it, or ${Flag.ifExists} skip to leave it.`,
};

const bareName: Refusal = {
  code: "bare-name",
  text: "the cluster has its name, but no server has the stream",
  hint: `Unless somebody is restoring it now, pass ${Flag.ifExists} merge.`,
};

const silent = (): RelightError =>
  new RelightError("STREAM_OFFLINE", "a stream of this name exists, but it does not answer", {
    hint: "Bring it online or delete it, and run this command again.",
  });

/**
 * Says what to do about one stream, from what its account has now. It needs no notes of an earlier run on this host.
 * Throws STREAM_OFFLINE, and what the API and the backup throw.
 */
export async function decideStream(
  run: SiteRun,
  session: Session,
  target: RestoreTarget,
  one: SiteStream,
): Promise<Decision> {
  const { ifExists, continues } = run.options;
  // Only a merge can tell what it has saved, and which temporary streams it needs.
  if (run.isMerging(one)) return { action: "merge" };
  const info = targetStreams(target).byName.get(one.stream);
  const leftovers = leftoversOf(target.streams, one.stream).flatMap(({ kind, name }) =>
    kind === "origin" ? [name] : [],
  );
  const action = ifExists === "merge" ? "merge" : "create";
  const anew: Decision = { action, leftovers: [one.stream, ...leftovers] };
  if (!info && !target.missing.includes(one.stream)) return { action, leftovers };
  if (!info) {
    if (!(await isStub(session, one.stream).catch(() => false))) throw silent();
    if (continues !== undefined) return anew;
    return ifExists === "merge" ? { action, leftovers } : { action: "refuse", refusal: bareName };
  }
  if (creationMark(info.config)) return ifExists === "merge" ? { action, leftovers } : anew;
  const isUnused =
    info.state.messages === 0 || Date.parse(info.state.last_ts) <= Date.parse(one.backup?.lastTime ?? "");
  const halfMade = restoreLeftover(info.config);
  if (halfMade) {
    // With subjects of its own it may have taken messages, which must stay.
    const isOpen = info.config.subjects?.some((subject) => one.backup?.config.subjects?.includes(subject));
    if (!isOpen) return anew;
    if ((await run.judge(session, one, info)) === "back") return { action: "finish", leftovers };
    const refusal = { code: "half-made", text: leftoverText(halfMade), hint: "Save its new messages first." };
    return isUnused ? anew : { action: "refuse", refusal };
  }
  if (continues !== undefined && isUnused && (await isAbandoned(session.api, info))) return anew;
  if (ifExists === "merge") return { action: "merge", leftovers };
  const verdict = await run.judge(session, one, info);
  if (verdict === "back") return { action: "back", leftovers };
  if (verdict === "unproven") {
    const warning = "it counts as restored by the interrupted run, but it has no message left that could prove that";
    return { action: "back", leftovers, warning };
  }
  // Publishers may be using what a transfer that broke off has left. A merge keeps their messages.
  if (verdict === "partial" && continues !== undefined) return { action: "merge", leftovers };
  return ifExists === "skip" ? { action: "skip" } : { action: "refuse", refusal: exists };
}
