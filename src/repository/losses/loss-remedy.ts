import { Flag } from "../../hints/flag.ts";
import { type Action, action } from "../../hints/hint.ts";
import { type SuggestedCommand, suggested, withFlags } from "../../hints/shell-command.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { RestoredTail } from "../restores/restored-tails.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { UnreachableAccount } from "../snapshots/snapshot.ts";
import type { ExpiredBacklog } from "./expired-backlogs.ts";
import type { StreamNotice } from "./open-findings.ts";
import type { SetAsideBackup } from "./set-aside-backups.ts";
import type { UnreleasedLoss } from "./unreleased-losses.ts";

export interface LostStream extends Pick<UnreleasedLoss, "account" | "stream" | "isSalvaged" | "unreachable"> {
  /** Set if only the history that this restore has left out is missing. */
  readonly tail?: Pick<RestoredTail, "chosenAt"> | undefined;
}

export interface LossScope {
  readonly incident?: { readonly id: string; readonly isWholeSite: boolean };
  /** Set if the streams were lost with their accounts. */
  readonly goneAccounts?: readonly string[];
}

export interface LossRemedy {
  /** Empty after a salvage, because an undo would fail on the same damage. */
  readonly recover: readonly Action[];
  /** These two are for the incident, or else for the first stream. */
  readonly accept: Action;
  readonly inspect: Action;
}

/** More streams get one merge together, and more than `maxNamed` are selected by a pattern. */
const maxUndone = 3;
const maxNamed = 10;

/** The commands that end losses. Without a `scope`, the streams must share their account and their `tail`. Pure. */
export function lossRemedy(streams: readonly [LostStream, ...LostStream[]], scope: LossScope = {}): LossRemedy {
  const [first] = streams;
  const { incident } = scope;
  const account = incident?.isWholeSite ? undefined : first.account;
  const selection = incident ? { typed: [Flag.lost, incident.id] } : keyOf(first);
  const keys = [...new Set(streams.filter(({ isSalvaged }) => !isSalvaged).map(keyOf))];
  const commands = keys.length > 0 ? recoveryCommands(keys, first, scope) : [];
  return {
    recover: needsOtherAccount(first)
      ? [restoreIntoSuccessor(first.account, first.unreachable)]
      : commands.map((command) => action("recover", account, command)),
    accept: action("accept", account, suggested`relight release ${selection}`),
    inspect: action("inspect", account, suggested`relight release ${selection} --dry-run`),
  };
}

/** The commands that end the warning about a consumer's expired backlog. Pure. */
export function backlogRemedy(
  backlog: Pick<ExpiredBacklog, "account" | "stream" | "consumer" | "successor">,
): LossRemedy {
  const account = backlog.successor ?? backlog.account;
  const command = suggested`relight undo ${keyOf({ ...backlog, account })} --consumer ${backlog.consumer} --missed`;
  return { ...lossRemedy([backlog]), recover: [action("recover", account, command)] };
}

/** The commands that end a warning or a note. Pure. */
export function noticeRemedy(notice: Pick<StreamNotice, "account" | "stream" | "consumer">): LossRemedy {
  const command = suggested`relight undo ${keyOf(notice)} --consumer ${notice.consumer}`;
  return { ...lossRemedy([notice]), recover: [action("recover", notice.account, command)] };
}

/** `together`: the streams of its snapshot and account that one merge restores. Pure. */
export function setAsideRemedy(backup: SetAsideBackup, together: readonly SetAsideBackup[]): LossRemedy {
  const { account, snapshot, sites } = backup;
  const origin = sites ? [Flag.site, sites.from] : [];
  const route = sites ? [...origin, Flag.toSite, sites.to] : [];
  const streams = together.length > maxNamed ? [`${account}/*`] : together.map(keyOf);
  const merge = suggested`relight restore ${snapshot} ${streams} --if-exists merge`;
  return {
    recover: [action("recover", account, withFlags(merge, route))],
    accept: action("accept", account, withFlags(suggested`relight release ${snapshot}`, origin)),
    inspect: action("inspect", account, withFlags(suggested`relight show ${snapshot}`, origin)),
  };
}

/** A removed account without a successor is restored with its streams. Pure. */
export const needsOtherAccount = <Stream extends Pick<LostStream, "unreachable">>(
  stream: Stream,
): stream is Stream & { readonly unreachable: UnreachableAccount } =>
  stream.unreachable !== undefined &&
  (stream.unreachable.cause !== "removed" || stream.unreachable.successor !== undefined);

function restoreIntoSuccessor(account: string, { cause, successor }: UnreachableAccount): Action {
  const merge = suggested`relight restore latest ${account}/* --if-exists merge`;
  if (successor === undefined)
    return action("recover", account, {
      ...merge,
      words: [...merge.words, Flag.context, "<context of the new account>"],
    });
  if (cause !== "removed") return action("recover", successor, merge);
  const mapping = [account, successor].map((identity) => splitIdentity(identity).account).join("=");
  return action("recover", undefined, withFlags(merge, [Flag.allAccounts, Flag.mapAccount, mapping]));
}

function recoveryCommands(keys: string[], first: LostStream, scope: LossScope): SuggestedCommand[] {
  const { account, tail, unreachable } = first;
  const { incident, goneAccounts = unreachable && [account] } = scope;
  if (incident) {
    const typed = incident.isWholeSite ? [Flag.allAccounts] : [];
    return [suggested`relight restore latest --lost ${incident.id} --if-exists merge ${{ typed }}`];
  }
  if (goneAccounts) {
    const patterns = goneAccounts.length > maxUndone ? [] : goneAccounts.map((name) => `${name}/*`);
    return [suggested`relight restore latest ${patterns} --all-accounts --if-exists merge`];
  }
  // The merge of a tail repeats its chosen point in time, so that later messages stay excluded.
  const time = tail?.chosenAt ?? "latest";
  if (keys.length > maxNamed && !tail?.chosenAt)
    return [suggested`relight restore latest ${account}/* --lost --if-exists merge`];
  if (tail || keys.length > maxUndone) return [suggested`relight restore ${time} ${keys} --if-exists merge`];
  return keys.map((key) => suggested`relight undo ${key}`);
}
