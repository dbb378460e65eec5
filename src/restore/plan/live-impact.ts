import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { BackupDescription } from "../../source/backup-source.ts";
import { notesWithFaults } from "./fault.ts";
import { type LiveContent, sequencesOf } from "./live-content.ts";
import type { LiveCopy } from "./live-copies.ts";
import { mqttGap } from "./mqtt-gap.ts";
import { copyText, keepsCreated, planCopies } from "./plan-copies.ts";
import { leavingWarnings, planLeaving } from "./plan-removed-messages.ts";
import { publisherWarnings, staleReadFaults } from "./receiving-streams.ts";
import { type Remark, remarkText, withRemarkCodes } from "./remarks.ts";
import type { RestorePlan, RestoreTarget } from "./restore-plan.ts";

/** What the server has under the stream's name, and who copies from that name. */
export interface LiveSurroundings {
  readonly copies: readonly LiveCopy[];
  readonly existing?: StreamInfo | undefined;
  /** What `existing` holds, if it is replaced. */
  readonly content?: LiveContent | undefined;
  /** An ordered consumer or a watcher reads `existing`. */
  readonly hasOrdered?: boolean | undefined;
  /** Warnings about the programs that use `existing`. */
  readonly workers?: readonly Remark[] | undefined;
  /** The names of the consumers that have workers. A swap keeps those from expiring. */
  readonly inUse?: readonly string[] | undefined;
}

const mqttRestart = "the MQTT servers must be restarted after the restore. Block device connections until then";

/** Adds what becomes of the live messages and of the copies. `content`: what the backup gives the stream. Pure. */
export function withLiveImpact(
  plan: RestorePlan,
  {
    live,
    backup,
    target,
  }: { readonly live: LiveSurroundings; readonly backup: BackupDescription; readonly target: RestoreTarget },
  content: { readonly facts: ArchiveFacts; readonly kept?: SequenceRanges | undefined },
): RestorePlan {
  const { stream, action, expected } = plan;
  if (action !== "create" && action !== "replace") return plan;
  const { streamLastSequence: last, lastTime } = content.facts;
  const created = keepsCreated(plan, target) ? backup.created : undefined;
  const copies = planCopies({ ...live, existing: live.existing, last, lastTime, created, version: target.version });
  const leaving = live.content && planLeaving(live.content, content.kept ?? sequencesOf(backup));
  // A merge reads no mirror in another account, and only those have "/" in their names.
  const isMirrorAhead =
    action === "create" &&
    copies.some((copy) => copy.kind === "mirror" && !copy.stream.includes("/") && copy.seen > last);
  const skipped =
    `new messages start at sequence ${expected.streamLastSequence + 1} instead of ${last + 1}, ` +
    (mqttGap(stream, target.version) > 0
      ? "so that new QoS 2 messages are not mistaken for duplicates"
      : "because a mirror or sourcing stream has already seen the lower numbers");
  const liveLast = live.existing?.state.last_seq ?? 0;
  const restart: Remark = {
    code: "ordered-consumers",
    text: `restart ordered consumers and watchers after the restore. The stream's sequence is rolled back, so they would otherwise skip new messages up to sequence ${liveLast}`,
    detail: `up to sequence ${liveLast}`,
  };
  const isReadAhead = action === "replace" && liveLast > expected.streamLastSequence && live.hasOrdered;
  const warnings: Remark[] = [
    ...(leaving ? leavingWarnings(leaving, stream) : []),
    // The readers of MQTT's streams are the servers themselves.
    ...(isMqttStream(stream) ? [] : (live.workers ?? [])),
    ...(action === "replace" && stream === MqttStream.sessions ? [mqttRestart] : []),
    ...(isReadAhead ? [restart] : []),
    ...(action === "replace" && live.existing && !isMqttStream(stream) ? publisherWarnings(live.existing, target) : []),
    ...copies.map((copy) => copyText(copy, stream, last)),
    ...notesWithFaults({
      faults: staleReadFaults(
        stream,
        live.copies.map(({ info }) => info),
        last,
      ),
    }),
    ...(isMirrorAhead
      ? [`a mirror has messages that are newer than the backup. Use ${Flag.ifExists} merge to recover them`]
      : []),
  ];
  const extended: RestorePlan = {
    ...plan,
    changes: [...plan.changes, ...(expected.streamLastSequence > last ? [skipped] : [])],
    warnings: [...plan.warnings, ...warnings.map(remarkText)],
    ...(copies.length > 0 && { copies }),
    ...(leaving && { leaving }),
  };
  return withRemarkCodes(extended, warnings);
}
