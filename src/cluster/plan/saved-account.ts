/**
 * Handles accounts for which Relight has no credentials. Their offline streams cannot be listed, so the repository's
 * latest backups serve as their inventory.
 */
import { timeText } from "../../text/text.ts";
import { isUnknown } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import type { GivenUpStream } from "../state/pending-restores.ts";
import { coverageOf, givenUp } from "./coverage.ts";
import type { UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** What the removal of a server means for an account that only a repository lists. */
export interface SavedAccount {
  /** Streams in the repository that no living server has. They must have been on a dead one. */
  readonly givesUp: readonly GivenUpStream[];
  readonly evidence: readonly string[];
}

/**
 * Takes the streams of an account without a credential from its last backups, so that it does not hold up the recovery
 * of the others. null: no repository has the account. Pure.
 */
export function savedAccount(view: View, account: string): SavedAccount | null {
  const listed = listedBackups(view, account);
  const takenAt = listed
    .map((backup) => backup.takenAt)
    .sort()
    .at(-1);
  if (takenAt === undefined) return null;
  const backupOnlyStreams = [...new Set(listed.map(({ stream }) => stream))]
    .filter((name) => !view.streamsByKey.has(streamKey(account, name)))
    .map((name) => ({ name, coverage: coverageOf(view, account, name) }));
  return {
    givesUp: backupOnlyStreams.map(({ name, coverage }) => givenUp(account, name, coverage)),
    evidence: [
      `no credentials for account ${account}, so its streams are listed from backups (latest: ` +
        `${timeText(takenAt)}). Streams that have no backup and are stored only on this server will be lost`,
      ...backupOnlyStreams.map(({ coverage }) => coverage.text),
    ],
  };
}

/**
 * Whether Relight has no credentials for the account, but a repository has its backups. Safety backups are then
 * skipped: they are only a precaution, and must not delay the recovery of other accounts.
 */
export function reliesOnExistingBackups(view: View, account: string): boolean {
  return lacksCredential(view, account) && listedBackups(view, account).length > 0;
}

/** Whether steps in two accounts may depend on each other. A step cannot run in an account without a credential. */
export function canCoordinate(view: View, account: string, otherAccount: string): boolean {
  return account === otherAccount || !(lacksCredential(view, account) || lacksCredential(view, otherAccount));
}

function lacksCredential(view: View, account: string): boolean {
  const inventory = view.request.clusterState.later.accounts.find(({ name }) => name === account)?.inventory;
  return isUnknown(inventory) && inventory.unseen === "no-account-credential";
}

const listedBackups = ({ request }: View, account: string): readonly UsableBackup[] =>
  request.backups.filter((backup) => backup.isListed && backup.proven && backup.account === account);
