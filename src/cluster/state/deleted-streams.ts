import type { Probe } from "./cluster-state.ts";
import { isKnown, knownOr } from "./known.ts";
import { type Ledger, type LedgerStream, streamKey } from "./ledger.ts";
import { isSameStream } from "./stream-identity.ts";

/**
 * Keys of streams that somebody deleted or replaced on request, which is no loss. Servers lose streams only when they
 * start. So it was a request if every server that answers has been running since the stream was last seen, and one of
 * them had it. Pure.
 *
 * If half of all streams with messages disappear at once, that is no ordinary deletion: they count as lost, and a
 * person decides.
 */
export function deletedStreams(ledger: Ledger, probe: Probe): ReadonlySet<string> {
  const remembered = ledger.streams.filter(({ goneOnRequestAt }) => goneOnRequestAt == null);
  const gone = remembered.filter((entry) => isNotThere(entry, probe) && wasDeletedOnRequest(ledger, entry, probe));
  const goneWithMessages = gone.filter(heldSomething);
  const isRoutine =
    goneWithMessages.length < 2 || goneWithMessages.length * 2 < remembered.filter(heldSomething).length;
  return new Set((isRoutine ? gone : gone.filter((entry) => !heldSomething(entry))).map(keyOf));
}

const keyOf = ({ account, name }: LedgerStream): string => streamKey(account, name);
const heldSomething = ({ counters }: LedgerStream): boolean => (counters?.lastSeq ?? 0) > 0;

/**
 * Whether a complete list of its account lacks the stream. Streams that Relight itself deletes or restores do not
 * count.
 */
function isNotThere(entry: LedgerStream, { accounts }: Probe): boolean {
  const { account, name, created, deletedAt, restoringAt, owed } = entry;
  if (deletedAt !== null || restoringAt !== null || owed != null) return false;
  const observedAccount = accounts.find((candidate) => candidate.name === account);
  if (observedAccount === undefined || !isKnown(observedAccount.inventory)) return false;
  const observed = observedAccount.streams.find((stream) => stream.name === name);
  if (observed === undefined || observed.answer.kind === "not-found") return true;
  return created !== null && !isSameStream(entry, observed);
}

/** Whether all servers have been running since the baseline was seen. `seenAt` may be later, and of another stream. */
function wasDeletedOnRequest({ servers }: Ledger, entry: LedgerStream, probe: Probe): boolean {
  const { countersAt } = entry;
  const processes = new Map(servers.map(({ name, process }) => [name, process ?? null]));
  const answering = probe.servers.filter(({ answers }) => knownOr(answers, false));
  if (countersAt === null) return false;
  const noneRestarted = answering.every(({ name, id }) => {
    const process = processes.get(name) ?? null;
    return process !== null && isKnown(id) && process.id === id && process.since <= countersAt;
  });
  return noneRestarted && answering.some(({ name }) => entry.servers.includes(name));
}
