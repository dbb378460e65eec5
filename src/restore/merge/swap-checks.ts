import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { republishOf } from "../../jetstream/republish-of.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { setAside, withoutAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { shortNameList } from "../../text/text.ts";
import { copyName, type LiveCopy } from "../plan/live-copies.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import { isReader } from "../plan/workers-in-use.ts";
import type { LiveHistory } from "./live-history.ts";

/** Why the server would not let a swap block the stream. Pure. */
export function blockRefusals(config: StreamConfig, version: ServerVersion): Refusal[] {
  const { src } = republishOf(config);
  const { subjects = [] } = setAside(withoutAside(config), "blocked");
  const isAllowed = !src || subjects.length === 0 || subjects.some((subject) => subjectsOverlap(subject, src));
  if (isAllowed || !versionRules(version).checksRepublishSource) return [];
  const text = `nats-server ${version.text} cannot block publishes to a stream that has republish.src set`;
  return [{ code: "config", text, hint: "Upgrade the server to 2.10 or newer." }];
}

/** A merge cannot take another name or other subjects, so the usual hint would not work. Pure. */
export function withSuccessorHint(refusal: Refusal, stream: string, last: BackupSource | undefined): Refusal {
  if (refusal.code !== "subjects") return refusal;
  const as = `${stream}_OLD`;
  const how =
    last instanceof RepositorySource
      ? shellCommand`relight restore ${last.state.until?.toISOString() ?? last.state.entry.takenAt} ${stream} --as ${as}`
      : `pass ${shellCommand`--as ${as}`} instead of ${Flag.ifExists} merge`;
  return { ...refusal, hint: `Restore the messages to a separate stream with no subjects: ${how}` };
}

/**
 * Old jobs come back under their old sequences, and a source never goes back. So a queue that only sources read would
 * drop them, or keep them for good. Pure.
 */
export function unreadRefusals(
  { info, reported }: LiveHistory,
  copies: readonly LiveCopy[],
  returning: SequenceRanges,
): Refusal[] {
  const sources = copies.filter(({ kind }) => kind === "source");
  const isUnread = info.config.retention === "workqueue" && sources.length > 0 && !reported.some(isReader);
  if (!isUnread || returning.count === 0) return [];
  const names = shortNameList(sources.map((one) => `"${copyName(one)}"`));
  const text = `the work queue is only consumed by ${names}, which would skip the restored messages after the stream is rebuilt`;
  return [{ code: "config", text, hint: "No action is needed if the messages were sourced before the data loss." }];
}
