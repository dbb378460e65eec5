import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { groupDigits, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { type LedgerStream, streamKey } from "../state/ledger.ts";
import { type GivenUpStream, pendingBackup } from "../state/pending-restores.ts";
import { knownTimes } from "../state/stream-identity.ts";
import { bestBackup, hasLostMessages } from "./best-backup.ts";
import type { Blocker } from "./cluster-plan.ts";
import type { LostStream } from "./find-lost-streams.ts";
import { mqttBlockers } from "./mqtt-blockers.ts";
import type { UsableBackup } from "./plan-request.ts";
import { serversOfKind, type View } from "./view.ts";

/** What a backup keeps of a stream if every replica is lost. */
export interface Coverage {
  /** The best proven backup; null: there is none. */
  readonly backup: UsableBackup | null;
  /** What the stream held when Relight last saw it whole; null: the ledger has never seen it. */
  readonly baseline: StreamCounters | null;
  /** The backup holds all that the ledger knows of. */
  readonly covered: boolean;
  /** It is a backup of this very stream, and not of another one with its name. */
  readonly isOwn: boolean;
  /**
   * The backup lacks nothing that is known, but Relight never saw the stream, or not since it was moved: it may have
   * had more.
   */
  readonly unsure: boolean;
  /** The operator accepts the loss (`--allow-loss`). */
  readonly released: boolean;
  /** Durable consumers that the backup lacks, or has at an earlier position than they were seen at. */
  readonly consumersBehind: readonly ConsumerBehind[];
  /**
   * Covered with every consumer, and both backup and baseline are recent. Never true if nobody knows where the stream
   * was.
   */
  readonly fresh: boolean;
  /** For a person. */
  readonly text: string;
}

export interface ConsumerBehind {
  readonly name: string;
  /** What it was seen to have acknowledged; null: nobody saw. */
  readonly ackFloor: number | null;
  /** What it has acknowledged in the backup; null: the backup has not got it. */
  readonly inBackup: number | null;
}

/**
 * What a backup keeps of a stream. If two streams had the name, one after the other, `which` says which of them is
 * meant.
 */
export function coverageOf(view: View, account: string, name: string, which: "last" | "lost" = "last"): Coverage {
  const { words, thresholds, now } = view.request;
  const key = streamKey(account, name);
  const remembered = view.memory.get(key);
  const history = (which === "last" ? remembered?.anew : null) ?? remembered ?? null;
  const baseline = history?.counters ?? null;
  const countersAt = history?.countersAt ?? null;
  const created = history?.created ?? null;
  const origins = history === remembered ? (remembered?.restoredFrom ?? []) : [];
  const pending = remembered?.owed ?? null;
  const times = history === null || created === null ? [] : [...knownTimes(history), ...origins];
  const loss = history === remembered ? remembered?.loss : undefined;
  const { backup, own } = bestBackup(view, account, name, { times, baseline, pending, loss });
  const health = view.streamsByKey.get(key);
  const movedFrom = health?.movedFrom ?? [];
  // The baseline is from before an open loss, and a stream that does not answer cannot tell what it has got since.
  const isOutdated = loss?.isCertain === true && pending === null && health?.state == null;
  const complete =
    own && !isOutdated && backup !== null && backup.lastSeq >= (pending?.lastSeq ?? baseline?.lastSeq ?? 0);
  // The operator agreed to a pending restore before the last replica was given up.
  const covered = complete && (pending !== null || (movedFrom.length === 0 && baseline !== null));
  const unsure = complete && !covered;
  const age = (time: string | null): number =>
    time === null ? Number.POSITIVE_INFINITY : Date.parse(now) - Date.parse(time);
  // If nobody knows where the stream was, it may have been on any server that is gone.
  const unplaced = health?.kind === "unplaced";
  const homes = unplaced ? serversOfKind(view, "gone").map((server) => server.name) : (remembered?.servers ?? []);
  const silent = homes.flatMap((server) => {
    const home = view.servers.get(server);
    return home === undefined || home.silentSince === null ? [] : [home.aliveUntil];
  });
  const aliveUntil = silent.sort().at(-1) ?? null;
  // A baseline lacks what was published between the last probe and the server's death. Without asking, that is not
  // covered.
  const baselineYoung =
    countersAt !== null &&
    (aliveUntil === null || Date.parse(aliveUntil) - Date.parse(countersAt) <= thresholds.stuckMs);
  const unknownSince =
    countersAt !== null && !baselineYoung
      ? `; Relight last saw it on ${countersAt}, up to ${spanText(Date.parse(aliveUntil ?? now) - Date.parse(countersAt))} before its ` +
        "server died, and does not know what was written in between"
      : null;
  const rival = backup === null ? rivalOf(view, account, name) : null;
  const consumersBehind = backup === null || history !== remembered ? [] : behind(remembered, backup);
  return {
    backup,
    baseline,
    covered,
    isOwn: own && backup !== null,
    unsure,
    consumersBehind,
    released: words.released.includes(key) || words.released.includes(`${account}/*`),
    fresh:
      covered &&
      baselineYoung &&
      !unplaced &&
      consumersBehind.every(({ inBackup }) => inBackup !== null) &&
      age(backup.takenAt) <= thresholds.freshBackupMs,
    text:
      rival ??
      (unsure && backup !== null && movedFrom.length === 0
        ? `${key}: ${asOfText(backup)}; Relight never saw what it held`
        : describe(key, backup, {
            baseline,
            created: own ? null : created,
            caveat: movedText(movedFrom) ?? unknownSince,
          })),
  };
}

/** "comes back as of 2026-12-18 03:10:00 UTC (3,000 messages), and everything after that is lost" */
function asOfText({ takenAt, messages }: Pick<UsableBackup, "takenAt" | "messages">): string {
  return `comes back as of ${timeText(takenAt)} (${groupDigits(messages)} messages), and everything after that is lost`;
}

/** What the ledger has to remember of a stream whose last replica is given up. */
export function givenUp(account: string, stream: string, { backup, unsure, covered, text }: Coverage): GivenUpStream {
  if (backup === null) return { account, stream, backup: null, lacks: text };
  return {
    account,
    stream,
    backup: pendingBackup(backup),
    lacks: covered && !unsure ? null : text,
  };
}

function behind(remembered: LedgerStream | undefined, { consumers }: UsableBackup): readonly ConsumerBehind[] {
  if (consumers === null) return [];
  const saved = new Map(consumers.map(({ name, ackFloor }) => [name, ackFloor]));
  return (remembered?.consumers ?? []).flatMap(({ name, durable, ackFloor }) => {
    const inBackup = saved.get(name) ?? null;
    const whole = inBackup !== null && inBackup >= (ackFloor ?? 0);
    return durable && !whole ? [{ name, ackFloor, inBackup }] : [];
  });
}

/** A stream that was moved or created again since it was last seen may have new messages. */
function movedText(movedFrom: readonly string[]): string | null {
  if (movedFrom.length === 0) return null;
  const has = movedFrom.length === 1 ? "has" : "have";
  return `; that was on ${movedFrom.join(", ")}, which no longer ${has} it, and nobody knows what was written after that`;
}

function describe(
  key: string,
  backup: UsableBackup | null,
  {
    baseline,
    created,
    caveat,
  }: { readonly baseline: StreamCounters | null; readonly created: string | null; readonly caveat: string | null },
): string {
  const held = baseline === null ? "nobody knows what it held" : `the stream held sequences up to ${baseline.lastSeq}`;
  if (backup === null) return `${key}: no proven backup, and ${held}${caveat ?? ""}`;
  const has = `a backup of ${backup.takenAt} ends at ${backup.lastSeq}`;
  if (created !== null) {
    return `${key}: ${has}, but belongs to another stream of that name, created on ${backup.created}; this one was created on ${created}, and ${held}`;
  }
  if (baseline === null) return `${key}: ${has}, and ${held}`;
  const lacks = baseline.lastSeq - backup.lastSeq;
  return `${key}: ${has}, and ${lacks > 0 ? `lacks the last ${lacks} sequences` : held}${caveat ?? ""}`;
}

/** Why a backup does not count if several accounts have a stream of this name; null: there is no such backup. */
function rivalOf(view: View, account: string, name: string): string | null {
  const others = [...(view.owners.get(name) ?? [])].filter((owner) => owner !== account);
  const [unsigned] = (view.backups.get(name) ?? []).filter((one) => one.account === null);
  if (unsigned === undefined || others.length === 0) return null;
  return `${account}/${name}: ${unsigned.path} may be of ${others.map((owner) => `${owner}/${name}`).join(", ")}: the backup does not name its account`;
}

/** Why a stream may not lose its last replica yet; null: it may. */
export function lossBlocker(view: View, account: string, name: string): Blocker | null {
  const coverage = coverageOf(view, account, name);
  if (coverage.covered || coverage.unsure || coverage.released) return null;
  const key = streamKey(account, name);
  const copies = (view.copies.get(key) ?? []).map((copy) => copy.key);
  const mirror =
    copies.length > 0 ? ` ${copies.join(", ")} copies from it and may be the best backup: back that up, too.` : "";
  return {
    code: "r1-uncovered",
    text: `every replica would be lost: ${coverage.text}`,
    hint:
      `Bring the server back with its disk, or give a backup that reaches that far (${Flag.backups}, -r). If you can lose what is missing, ` +
      `add ${shellCommand`--allow-loss ${key}`} to this command.${mirror}`,
  };
}

/** The backup that a lost stream could be restored from, and what it lacks. */
export function coverageOfLoss(view: View, { account, name, key, anew, shownBy, wentBack }: LostStream): Coverage {
  const coverage = coverageOf(view, account, name, anew ? "lost" : "last");
  if (wentBack && coverage.isOwn && coverage.backup && !hasLostMessages(coverage.backup, wentBack)) {
    const text = `${key}: no backup has any of the lost messages`;
    return { ...coverage, backup: null, covered: false, isOwn: false, unsure: false, fresh: false, text };
  }
  if (shownBy === undefined || (coverage.backup === shownBy && coverage.covered)) return coverage;
  // The ledger knows only the stream that took the place of the lost one, so it cannot judge the backup.
  return coverageOf(
    { ...view, memory: new Map(), backups: new Map([[name, [{ ...shownBy, account }]]]) },
    account,
    name,
  );
}

/** Why the stream may not be restored yet. */
export const blockersOf = (view: View, loss: LostStream, coverage: Coverage): readonly Blocker[] =>
  mqttBlockers(loss) ?? [...loss.blockers, ...lackBlockers(view, coverage, loss)];

/** A dead stream does not tell its placement, but its backup does. */
export const placed = ({ health }: LostStream, { backup }: Coverage): StreamHealth | null =>
  health && { ...health, settings: health.settings ?? backup?.settings ?? null };

/**
 * Whether every server that had the stream answers, and has lost it. What its backup lacks is then gone already: a
 * restore destroys nothing, and waiting protects nothing.
 */
function isLostInPlace(view: View, { key, health }: LostStream): boolean {
  const homes = view.memory.get(key)?.servers ?? [];
  const isAnswering = health === null || (health.leader !== null && health.movedFrom.length === 0);
  return isAnswering && homes.length > 0 && homes.every((name) => view.servers.get(name)?.kind === "alive");
}

function lackBlockers(view: View, coverage: Coverage, loss: LostStream): readonly Blocker[] {
  const { key, health, cutOff } = loss;
  // If neither the cluster nor the ledger knows the stream, the backup is all there is, even after a restore that was
  // cut off.
  const known = view.memory.get(key);
  const unknown = known === undefined ? health === null : known.counters === null && cutOff !== undefined;
  if (coverage.covered || coverage.unsure || coverage.released || unknown) return [];
  if (coverage.isOwn && isLostInPlace(view, loss)) return [];
  return [
    {
      code: "r1-uncovered",
      text: coverage.text,
      hint: `Give a backup that reaches further. If you can lose what the backup lacks, add ${shellCommand`--allow-loss ${key}`} to this command.`,
    },
  ];
}
