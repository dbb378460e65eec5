import { Flag } from "../../hints/flag.ts";
import { action, type Hint, hintWith } from "../../hints/hint.ts";
import { type SuggestedCommand, suggested } from "../../hints/shell-command.ts";
import type { UsableBackup } from "../../maintenance/verify/intact-backups.ts";
import type { Fallback } from "../../maintenance/verify/plan-fallback.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { IntactBackupsJson } from "../../results/intact-backups-json.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import { printMessage } from "./print-text.ts";
import { suggest } from "./suggest.ts";

/** The streams of one account that one command restores, or that have no intact backup. */
export interface FallbackStep {
  readonly fallbacks: readonly Fallback[];
  readonly usable: UsableBackup | undefined;
  readonly command: SuggestedCommand | undefined;
  readonly firstCommand: SuggestedCommand | undefined;
  readonly releases: readonly SuggestedCommand[];
  /** A merge reads several backups of a stream. These are its undamaged ones, and no substitute for the damaged one. */
  readonly isRemainder: boolean;
}

export interface WithFallback {
  /** What to restore in place of the backups that are damaged. */
  readonly fallback?: readonly FallbackStep[] | undefined;
  /** The ids of the missing snapshots that may have had newer backups. With any, the exit code is 3. */
  readonly missingSnapshots?: readonly string[] | undefined;
}

export interface FallbackWords {
  /** The flags of the restore, as they are typed. */
  readonly flags: readonly string[];
  /** Set if the commands have to name the site. */
  readonly site?: string | undefined;
  /** Builds another command than `relight restore`. */
  readonly command?: ((usable: UsableBackup) => SuggestedCommand) | undefined;
  /** A command that has to precede it. */
  readonly firstCommand?: SuggestedCommand | undefined;
}

/** With more names than this, a command uses a pattern if that selects the same streams. */
const maxNames = 5;

/**
 * Groups the streams by the snapshot to restore, oldest first. The backups that complete a substitute follow, newest
 * first like repeated undos, because a merge refuses the backup after a rollback once it has restored the one before.
 * Pure.
 */
export function fallbackSteps(fallbacks: readonly Fallback[], words: FallbackWords): readonly FallbackStep[] {
  const damaged = new Set(namesOf(fallbacks.filter(({ isDamaged }) => isDamaged)));
  const { main = [], completing = [] } = Object.groupBy(fallbacks, ({ completesSubstitute }) =>
    completesSubstitute ? "completing" : "main",
  );
  // Another command than a merge would take keys or a consumer further back, instead of adding messages.
  const merges = words.command ? [] : completing;
  return [...stepsBySnapshot(main, damaged, words), ...stepsBySnapshot(merges, damaged, words).toReversed()];
}

/** `damaged`: the names of the streams with a damaged backup. */
function stepsBySnapshot(
  fallbacks: readonly Fallback[],
  damaged: ReadonlySet<string>,
  words: FallbackWords,
): readonly FallbackStep[] {
  const { flags, site } = words;
  const isRemainder = (fallback: Fallback): boolean => !fallback.isDamaged && damaged.has(keyOf(fallback));
  const groups = Map.groupBy(
    fallbacks,
    (one) => `${one.usable?.snapshot.id ?? "none"} ${one.account} ${isRemainder(one)}`,
  );
  return [...groups.keys()].sort().map((groupKey) => {
    const members = groups.get(groupKey) as Fallback[];
    const { usable: first, account } = members[0] as Fallback;
    const usable = first && { ...first, isVerified: members.every((member) => member.usable?.isVerified) };
    const command =
      usable &&
      (words.command?.(usable) ??
        action(
          "recover",
          account,
          suggested`relight restore ${usable.snapshot.id} ${streamArguments(members, usable)} ${{ typed: flags }} --site ${site}`,
        ));
    const withOpenLoss = namesOf(members.filter(({ isDamaged, precedesLoss }) => isDamaged && precedesLoss));
    const releases = withOpenLoss.map((name) =>
      action("accept", account, suggested`relight release ${name} --site ${site}`),
    );
    const firstCommand = usable && words.firstCommand;
    return { fallbacks: members, usable, command, firstCommand, releases, isRemainder: members.every(isRemainder) };
  });
}

const namesOf = (fallbacks: readonly Fallback[]): string[] => [...new Set(fallbacks.map(keyOf))];

function streamArguments(members: readonly Fallback[], { snapshot, entry: { account } }: UsableBackup): string[] {
  const names = namesOf(members);
  const inAccount = snapshot.streams.filter((entry) => entry.account === account);
  const hasOthers = snapshot.expired?.some((entry) => entry.account === account) || inAccount.length > names.length;
  const isWholeAccount = !hasOthers && inAccount.every(wasPresent);
  return names.length > maxNames && isWholeAccount ? [`${account}/*`] : names;
}

/** Each line ends with a line break. Pure. */
export function fallbackHint(steps: readonly FallbackStep[]): Hint {
  const releases = steps.flatMap((step) => step.releases);
  const releaseHint = [
    ...hintWith`Messages that only the damaged backups have are lost, unless a copy of the repository has them.\n`,
    ...hintWith`If an alarm remains after the next backup, accept the loss with: ${releases[0] ?? ""}\n`,
    ...(releases.length > 1
      ? hintWith`Do the same for the other streams that ${suggested`relight status`} lists.\n`
      : []),
  ];
  return [...steps.flatMap(stepHint), ...(releases.length > 0 ? releaseHint : [])];
}

function stepHint({ fallbacks, usable, command, firstCommand, isRemainder }: FallbackStep): Hint {
  const names = shortNameList(namesOf(fallbacks));
  if (!usable || !command) {
    return hintWith`No intact backup of ${names} can replace the damaged one. Restore from a copy of the repository, or with ${Flag.salvage} if you have not tried that.\n`;
  }
  const backup = usable.isVerified
    ? `intact backup of ${names}`
    : `backup of ${names} without known damage (messages not verified)`;
  const title = `${isRemainder ? "Another" : "Newest"} ${backup}`;
  const time = timeText(usable.entry.takenAt);
  const isEarlier = fallbacks.some(({ takenAt, usable }) => (usable?.entry.takenAt ?? "") < takenAt);
  const isLater = fallbacks.some(({ takenAt, usable }) => (usable?.entry.takenAt ?? "") > takenAt);
  const remark = isRemainder ? " It does not replace the damaged one." : "";
  const lacking = isEarlier ? " It lacks all later changes." : remark;
  const caveat = isLater ? " It is newer than the requested backup." : lacking;
  const first = firstCommand ? hintWith`  ${firstCommand}\n` : [];
  return hintWith`${title}: snapshot ${usable.snapshot.id} (${time}).${caveat} To restore it:\n${first}  ${command}\n`;
}

/** Follows the errors of the streams, on stderr. */
export function printFallback({ fallback = [], missingSnapshots = [] }: WithFallback): void {
  if (fallback.length > 0) printMessage(suggest(fallbackHint(fallback)));
  if (missingSnapshots.length > 0) printMessage(suggest(missingSnapshotsHint()));
}

const missingSnapshotsHint = (): Hint => [
  ...hintWith`Action required: a snapshot is missing, so newer messages may not be restored.\n`,
  ...hintWith`  If a copy of the repository has it, restore from there. For details, run:\n`,
  ...hintWith`  ${suggested`relight verify`}\n`,
];

export function fallbackJson({ fallback: steps = [], missingSnapshots = [] }: WithFallback): IntactBackupsJson {
  const missing = missingSnapshots.length > 0 ? { missing_snapshots: missingSnapshots } : {};
  if (steps.length === 0) return missing;
  return {
    ...missing,
    intact_backups: steps.map(({ fallbacks, usable, command, firstCommand, releases }) => ({
      streams: namesOf(fallbacks),
      snapshot: usable?.snapshot.id ?? null,
      verified: usable?.isVerified ?? false,
      command: command ? suggest([command]) : null,
      first_command: firstCommand && suggest([firstCommand]),
      release: releases.map((release) => suggest([release])),
    })),
  };
}
