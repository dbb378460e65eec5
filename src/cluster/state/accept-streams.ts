import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { nameList } from "../../text/text.ts";
import type { Probe } from "./cluster-state.ts";
import { isKnown } from "./known.ts";
import { acceptStream, type Ledger, streamKey } from "./ledger.ts";

/**
 * Accepts these streams ("ACCOUNT/STREAM") as they are now, because a person deleted, emptied or re-created them on
 * purpose. Streams that do not exist any more are forgotten; the others get a new baseline. `inBackups`: names of
 * streams in the available backups. Pure. Throws USAGE for a stream that neither the ledger, the cluster nor a backup
 * knows: the name may be mistyped.
 */
export function acceptStreams(
  ledger: Ledger,
  keys: readonly string[],
  { accounts, takenAt }: Probe,
  inBackups: readonly string[] = [],
): Ledger {
  const there = new Set(
    accounts.flatMap(({ streams }) =>
      streams.filter(({ answer }) => answer.kind !== "not-found").map(({ account, name }) => streamKey(account, name)),
    ),
  );
  const complete = new Set(accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
  const known = ledger.streams.map(({ account, name }) => streamKey(account, name));
  const isSaved = (key: string): boolean => inBackups.includes(key.slice(key.indexOf("/") + 1));
  const unknown = keys.filter((key) => !known.includes(key) && !there.has(key) && !isSaved(key));
  if (unknown.length > 0) {
    throw new RelightError(
      "USAGE",
      `${Flag.accept}: ${unknown.length === 1 ? "stream" : "streams"} ${nameList(unknown)} not found in this cluster`,
      {
        hint: "Specify each stream as ACCOUNT/STREAM.",
      },
    );
  }
  const accepted = keys.reduce((before, key) => acceptStream(before, key, takenAt), ledger);
  const isGone = (account: string, key: string): boolean =>
    keys.includes(key) && complete.has(account) && !there.has(key);
  return {
    ...accepted,
    streams: accepted.streams.filter(({ account, name }) => !isGone(account, streamKey(account, name))),
  };
}
