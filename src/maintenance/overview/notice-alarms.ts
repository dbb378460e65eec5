import { hintWith } from "../../hints/hint.ts";
import { noticeRemedy } from "../../repository/losses/loss-remedy.ts";
import { isAlarming, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { type StreamNotice, streamNotices } from "../../repository/losses/open-findings.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { DraftAlarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

/** `hasLoss`: the stream has an alarming loss too. */
type OpenNotice = StreamNotice & { readonly hasLoss: boolean };

/** The warnings and notes of all covered streams, which are what `undo` lists besides losses. Pure. */
export function openNotices(facts: RepositoryFacts, overview: RepositoryOverview): readonly OpenNotice[] {
  const covered = new Set(overview.streams.map(keyOf));
  const expectsPurges = streamMatcher(facts.newest.targets?.content.expectPurges ?? []);
  const statusOf = lossStatusFinder(facts.restores);
  return facts.streams
    .filter((entry) => (entry.findings || entry.isRestart) && covered.has(keyOf(entry)))
    .flatMap((entry) => {
      const { findings, losses, isPresent } = statusOf(entry);
      // No undo reaches it. The alarm of its account has the command that does.
      if (entry.unreachable && !isPresent) return [];
      const isExpected = expectsPurges(entry);
      // `undo` still offers to raise a lowered limit, so that stays a note.
      const shown = findings.filter((finding) => !isExpected || finding.kind !== "removal" || finding.lowered);
      return streamNotices(entry, shown).map((notice) => ({
        ...notice,
        severity: isExpected && notice.kind === "removal" ? "note" : notice.severity,
        hasLoss: losses.some(isAlarming),
      }));
    });
}

/** One warning for the removals of a stream, one if those are unknown, and one for each consumer that has skipped messages. Pure. */
export function noticeAlarms(facts: RepositoryFacts, overview: RepositoryOverview): readonly DraftAlarm[] {
  const warnings = openNotices(facts, overview).filter(({ severity }) => severity === "warning");
  return warnings.map((notice): DraftAlarm => {
    const { account, stream, consumer, text, since, hasLoss } = notice;
    const { recover, accept } = noticeRemedy(notice);
    const common = { account, stream, text, since, until: null };
    // A release would accept the stream's data loss too.
    const dismissal = hasLoss ? "" : hintWith` If they are not needed, run \`${accept}\`.`;
    if (consumer !== undefined) {
      const hint = hintWith`Deliver the messages with \`${recover}\`.${dismissal}`;
      const id = `skipped-messages ${keyOf(notice)} ${consumer}`;
      return { id, kind: "skipped-messages", subject: consumer, hint, ...common };
    }
    if (notice.kind === "uncompared") {
      const hint = hintWith`Check with the stream's applications whether messages are missing. Another repository may have that backup intact.${hasLoss ? "" : hintWith` Then run \`${accept}\`.`}`;
      return { id: `removed-messages ${keyOf(notice)} uncompared`, kind: "removed-messages", hint, ...common };
    }
    const order = hasLoss ? "After the stream's data loss is resolved, restore" : "Restore";
    const remedy = notice.isUnrecoverable
      ? hintWith`Publish the messages again, if their source still has them.${hasLoss ? "" : hintWith` Then run \`${accept}\`.`}`
      : hintWith`${order} the messages with \`${recover}\`, before retention deletes their backups.${dismissal}`;
    const hint = hintWith`${remedy} To turn this warning off, list the stream under expect_purges.`;
    return { id: `removed-messages ${keyOf(notice)}`, kind: "removed-messages", hint, ...common };
  });
}
