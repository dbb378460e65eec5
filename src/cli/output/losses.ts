import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { backlogText, type ExpiredBacklog } from "../../repository/losses/expired-backlogs.ts";
import {
  backlogRemedy,
  type LostStream,
  lossRemedy,
  needsOtherAccount,
  noticeRemedy,
  setAsideRemedy,
} from "../../repository/losses/loss-remedy.ts";
import type { StreamNotice } from "../../repository/losses/open-findings.ts";
import type { SetAsideBackup } from "../../repository/losses/set-aside-backups.ts";
import { unreachableText } from "../../repository/losses/unreachable-accounts.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { restoreText, tailText } from "../../repository/restores/restore-text.ts";
import { tailOf } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { capitalized, countText, shortNameList, timeText } from "../../text/text.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

const maxShown = 10;

/** Prints what a run did not expect. Streams with the same text share a line, and many similar texts are cut to one. */
export function printUnexpected(unexpected: readonly Unexpected[], nameOf: (one: Named) => string): void {
  for (const [code, alike] of Map.groupBy(unexpected, ({ code }) => code)) {
    const label = code === "failed" ? "FAILED" : "NOTE  ";
    const groups = [...Map.groupBy(alike, ({ text }) => text)];
    // Failures may each have a cause of their own.
    const rest = code !== "failed" && groups.length > maxShown ? groups.splice(1) : [];
    for (const [text, streams] of groups) {
      const names = shortNameList(streams.map(nameOf), code === "failed" ? streams.length : maxShown);
      printText(`${label}  ${names === "*" ? "" : `${names}: `}${text}\n`);
    }
    const others = rest.flatMap(([, streams]) => streams.map(nameOf));
    if (others.length > 0)
      printText(`        Also affected: ${shortNameList(others)} (use ${Flag.json} for details)\n`);
  }
}

/** Prints the commands that bring back what these streams have lost. */
export function printUndoCommands(streams: readonly LostStream[], goneAccounts: readonly string[] = []): void {
  printUnreachable(streams);
  const lost = streams.filter((stream) => !needsOtherAccount(stream));
  const [gone] = lost.filter(({ account }) => goneAccounts.includes(account));
  if (gone) {
    const command = suggest(lossRemedy([gone], { goneAccounts }).recover);
    printText(
      `Accounts missing from the servers: ${shortNameList(goneAccounts)}. To restore the accounts and their streams:\n  ${command}\n`,
    );
  }
  const left = lost.filter(({ account }) => !goneAccounts.includes(account));
  printRecovery("To restore the lost data and keep newer messages", left);
}

/** Prints each unreachable account among these streams, with the command that restores it into another. */
export function printUnreachable(lost: readonly LostStream[]): void {
  for (const streams of Map.groupBy(lost.filter(needsOtherAccount), ({ account }) => account).values()) {
    const [first] = streams;
    if (!first) continue;
    const { account, unreachable } = first;
    const names = shortNameList(streams.map(({ stream }) => stream));
    const successor = unreachable.successor === undefined ? "another account" : `account ${unreachable.successor}`;
    printText(`${capitalized(unreachableText(account, unreachable))}. Its backups have ${names}.\n`);
    printText(
      suggest(
        hintWith`If ${successor} replaces ${account}, restore the streams into it:\n  ${lossRemedy([first]).recover}\n`,
      ),
    );
  }
}

/** Prints the set-aside snapshots that may have messages which the site lacks, with their remedies. */
export function printSetAside(backups: readonly SetAsideBackup[]): void {
  for (const together of Map.groupBy(backups, ({ snapshot, account }) => `${snapshot} ${account}`).values()) {
    const [first] = together;
    if (!first) continue;
    const { recover, accept } = setAsideRemedy(first, together);
    const names = shortNameList(together.map(keyOf));
    printText(
      suggest(
        hintWith`Set-aside snapshot ${first.snapshot} may have acknowledged messages that are missing from ${names}. To merge them:\n  ${recover}\nIf the site does not need them, clear this warning:\n  ${accept}\n`,
      ),
    );
  }
}

function printRecovery(lead: string, lost: readonly LostStream[]): void {
  const groups = Map.groupBy(lost, ({ account, tail }) => `${account} ${tail?.chosenAt}`).values();
  const commands = [...groups].flatMap(([first, ...rest]) => (first ? lossRemedy([first, ...rest]).recover : []));
  if (commands.length > 0) printText(`${lead}:\n${commands.map((command) => `  ${suggest([command])}\n`).join("")}`);
}

/** The operator chose to restore only the newest messages, which is a warning and not data loss. */
const isOnlyTails = ({ tails, backups }: UnreleasedLoss): boolean => tails?.length === backups.length;

/** Reminds of losses that earlier backups have found. */
export function printUnreleasedLosses(losses: readonly UnreleasedLoss[]): void {
  const [first] = losses;
  if (first === undefined) return;
  for (const one of losses.slice(0, maxShown)) {
    const events = isOnlyTails(one) ? "partial restores" : "losses";
    const times = one.backups.length > 1 ? ` (${one.backups.length} ${events} in total)` : "";
    const what = one.isGone ? "disappeared" : "lost data";
    const tail = tailOf(one.tails, one.backups[0]);
    const text = tail ? `: ${tailText(tail)}` : ` ${what} after ${timeText(one.backups[0])}`;
    printText(`${isOnlyTails(one) ? "WARN" : "LOSS"}    ${keyOf(one)}${text}${times}\n`);
  }
  if (losses.length > maxShown) printText(`        and ${countText(losses.length - maxShown, "more stream")}\n`);
  const { tails = [], others = [] } = Object.groupBy(losses, (one) => (isOnlyTails(one) ? "tails" : "others"));
  printUndoCommands(others);
  const salvaged = others.filter(({ isSalvaged }) => isSalvaged).map(keyOf);
  if (salvaged.length > 0) {
    printText(
      `The readable messages of ${shortNameList(salvaged)} were already salvaged. Restore the rest from an intact copy of the repository.\n`,
    );
  }
  const partial = tails.map((one) => ({ ...one, tail: one.tails?.[0] }));
  printRecovery("To restore the older messages (the stream is unavailable during the merge)", partial);
  const reminder =
    others.length > 0
      ? "Relight reports data loss until you restore the data or accept the loss by releasing its backups."
      : "This warning stays until you restore the older messages or release their backups.";
  printText(suggest(hintWith`${reminder} To preview the release:\n  ${lossRemedy([first]).inspect}\n`));
}

/** Prints the warnings about expired backlogs, each with its command. */
export function printBacklogs(backlogs: readonly ExpiredBacklog[]): void {
  for (const backlog of backlogs.slice(0, maxShown)) {
    const { recover } = backlogRemedy(backlog);
    const text = `WARN    ${keyOf(backlog)}: ${backlogText(backlog)}`;
    printText(suggest(hintWith`${text}. To deliver the messages:\n  ${recover}\n`));
  }
  const more = backlogs.length - maxShown;
  if (more > 0) printText(`        and ${countText(more, "more consumer")} (use ${Flag.json} for the full list)\n`);
}

/** Prints the warnings about removed and skipped messages, each with its command. */
export function printWarnings(warnings: readonly StreamNotice[]): void {
  for (const warning of warnings.slice(0, maxShown)) {
    const { recover, accept } = noticeRemedy(warning);
    const verb = warning.consumer === undefined ? "restore" : "deliver";
    const remedy = warning.isUnrecoverable
      ? hintWith`To clear the warning:\n  ${accept}`
      : hintWith`To ${verb} the messages:\n  ${recover}`;
    printText(suggest(hintWith`WARN    ${warning.text}. ${remedy}\n`));
  }
  const more = warnings.length - maxShown;
  if (more > 0) printText(`        and ${countText(more, "more warning")} (use ${Flag.json} for the full list)\n`);
}

/** Prints the newest restores. */
export function printRestores(restores: readonly RestoreRecord[]): void {
  const earlier = restores.length - maxShown;
  if (earlier > 0)
    printText(`RESTORE ${countText(earlier, "earlier restore")} not shown (use ${Flag.json} for the full list)\n`);
  for (const one of restores.slice(-maxShown)) {
    const safety = one.safety ? `. Safety backup: ${one.safety}` : "";
    printText(`RESTORE ${keyOf(one)} at ${timeText(one.at)}: ${restoreText(one)}${safety}\n`);
  }
}
