import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { historyCommand, restoreText, tailText } from "../../repository/restores/restore-text.ts";
import { tailOf } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

const maxShown = 10;
/** More streams of an account get one command together. */
const maxUndone = 3;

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
export function printUndoCommands(lost: readonly Named[], goneAccounts: readonly string[] = []): void {
  if (lost.some(({ account }) => goneAccounts.includes(account))) {
    const patterns = goneAccounts.length > maxUndone ? [] : goneAccounts.map((account) => `${account}/*`);
    const command = suggested`relight restore latest ${patterns} --all-accounts --if-exists merge`;
    printText(
      suggest(
        hintWith`Accounts missing from the servers: ${shortNameList(goneAccounts)}. To restore the accounts and their streams:\n  ${command}\n`,
      ),
    );
  }
  const left = lost.filter(({ account }) => !goneAccounts.includes(account));
  const commands = [...Map.groupBy(left, ({ account }) => account)].flatMap(([account, own]) => {
    const keys = [...new Set(own.map(keyOf))];
    return recoveryCommands(account, keys).map((command) => suggest(hintWith`  ${command}\n`));
  });
  if (commands.length > 0) printText(`To restore the lost data and keep newer messages:\n${commands.join("")}`);
}

function printHistoryCommands(losses: readonly UnreleasedLoss[]): void {
  const groups = Map.groupBy(losses, ({ account, tails }) => `${account} ${tails?.[0]?.chosenAt}`);
  const commands = Array.from(groups.values(), (own) => {
    const { account, tails } = own[0] as UnreleasedLoss;
    const { chosenAt } = tails?.[0] ?? {};
    const command =
      own.length > maxShown && !chosenAt
        ? suggested`relight restore latest ${account}/* --lost --if-exists merge`
        : historyCommand(own.map(keyOf), { chosenAt });
    return suggest(hintWith`  ${command}\n`);
  });
  if (commands.length > 0)
    printText(`To restore the older messages (the stream is unavailable during the merge):\n${commands.join("")}`);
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
  printUndoCommands(others.filter(({ isSalvaged }) => !isSalvaged));
  const salvaged = others.filter(({ isSalvaged }) => isSalvaged).map(keyOf);
  if (salvaged.length > 0) {
    printText(
      `The readable messages of ${shortNameList(salvaged)} were already salvaged. Restore the rest from an intact copy of the repository.\n`,
    );
  }
  printHistoryCommands(tails);
  const command = suggested`relight release ${keyOf(first)} --dry-run`;
  const reminder =
    others.length > 0
      ? "Relight reports data loss until you restore the data or accept the loss by releasing its backups."
      : "This warning stays until you restore the older messages or release their backups.";
  printText(suggest(hintWith`${reminder} To preview the release:\n  ${command}\n`));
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

/** A few streams get an undo each, and many get one merge. */
function recoveryCommands(account: string, keys: readonly string[]): ReturnType<typeof suggested>[] {
  if (keys.length > maxShown) return [suggested`relight restore latest ${account}/* --lost --if-exists merge`];
  if (keys.length > maxUndone) return [suggested`relight restore latest ${keys} --if-exists merge`];
  return keys.map((key) => suggested`relight undo ${key}`);
}
