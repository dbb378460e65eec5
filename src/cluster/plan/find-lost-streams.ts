import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { timings } from "../../jetstream/timings.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import { type LedgerStream, type StreamLoss, streamKey } from "../state/ledger.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { isDamagedMirror, mirrorDamageText } from "./damaged-mirrors.ts";
import { lessThanBackups } from "./less-than-backup.ts";
import { verifications, waitStep } from "./make-step.ts";
import { isNamedByOperator, type UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** A stream to be restored. */
export interface LostStream {
  readonly account: string;
  readonly name: string;
  readonly key: string;
  readonly health: StreamHealth | null;
  readonly why: string;
  readonly blockers: readonly Blocker[];
  /** A stream with this name is in the way: the dead one, or the empty one that took its place. */
  readonly stub: boolean;
  /** The lost stream had the name before the stream that has it now. */
  readonly anew?: boolean;
  /** Messages that arrived under the name since belong to another stream. */
  readonly another?: boolean;
  /** The stream is still there, and has lost its last messages, or all. */
  readonly wentBack?: StreamLoss | undefined;
  /** The backup that shows the loss, if the ledger does not. */
  readonly shownBy?: UsableBackup;
  /** A restore of the stream was cut off. `wait`: the step that has to come first, if any. */
  readonly cutOff?: { readonly wait: PlanStep | null };
}

/**
 * Streams that no replica holds any more, that were created again without their messages, or whose restore was cut off.
 */
export function findLostStreams(view: View): readonly LostStream[] {
  const losses = new Map<string, LostStream>();
  const everyServer = [...view.servers.keys()];
  for (const known of view.memory.values()) {
    const loss = cutOffLoss(view, known, view.streamsByKey.get(streamKey(known.account, known.name)) ?? null);
    if (loss !== null) losses.set(loss.key, loss);
  }
  for (const stream of view.streams) {
    const { account, name, key, group } = stream;
    if (losses.has(key)) continue;
    if (isGivenUp(view, stream)) {
      const { owed, servers = [] } = view.memory.get(key) ?? {};
      const because = owed
        ? `${key} lost its last replica when ${owed.because}`
        : `all replicas of ${key} were on removed ${servers.length === 1 ? "server" : "servers"} ` +
          `${servers.join(", ")}`;
      const why = `${because}, and only an empty placeholder stream remains`;
      losses.set(key, { account, name, key, health: stream, why, blockers: [], stub: true });
    }
    if (stream.kind !== "lost" && stream.kind !== "unplaced") continue;
    const home = group ?? everyServer;
    if (home.some((server) => mayReturn(view, server))) continue;
    // If nobody knows where the stream was, it is lost only if a server is gone that may have had it.
    if (group === null && !everyServer.some((server) => view.servers.get(server)?.kind === "gone")) continue;
    const where = group === null ? "a lost server" : group.join(", ");
    const why = `all replicas of ${key} were on ${where}`;
    losses.set(key, { account, name, key, health: stream, why, blockers: [], stub: true });
  }
  for (const { kind, account, stream: name, text, certain, loss } of view.regressions) {
    const key = streamKey(account, name);
    if (kind === "consumer-reset" || !certain || losses.has(key)) continue;
    const health = view.streamsByKey.get(key) ?? null;
    const home = view.memory.get(key)?.servers ?? [];
    const silent = home.filter((server) => mayReturn(view, server));
    const blockers: Blocker[] = [];
    const block = (code: string, reason: string, hint: string): void => {
      blockers.push({ code, text: reason, hint });
    };
    if (silent.length > 0) {
      block(
        "may-come-back",
        `${silent.join(", ")} may still have a copy of ${key}`,
        `Restart the server with its disk first, or pass ${Flag.gone} if the server is permanently lost.`,
      );
    }
    const messages = health?.state?.messages ?? 0;
    const isAwaited = view.memory.get(key)?.owed != null;
    // A deletion by Relight counts like --restore, but not if new messages arrived under the name since.
    const named = mayRestoreUnattended(view, key) && (messages === 0 || isNamedByOperator(view.request.words, key));
    if (kind !== "emptied" && !named && !isAwaited) {
      block(
        "on-purpose",
        `${text}. Relight cannot tell whether this was intentional`,
        `To restore the stream, pass ${shellCommand`--restore ${key}`}. ` +
          "If the change was intentional or you restored the stream manually, pass " +
          `${shellCommand`--accept ${key}`}.`,
      );
    }
    // If a restore is pending, messages that arrived in the meantime are kept and added after it.
    if (kind !== "vanished" && messages > 0 && !named && !isAwaited) {
      blockers.push(writtenSince(key));
    }
    losses.set(key, {
      account,
      name,
      key,
      health,
      why: text,
      blockers,
      stub: kind !== "vanished",
      anew: kind === "created-anew" && (health?.state?.lastSeq ?? 0) > 0,
      another: kind === "created-anew",
      wentBack: isAwaited ? undefined : loss,
    });
  }
  for (const loss of onlyInBackups(view)) if (!losses.has(loss.key)) losses.set(loss.key, loss);
  for (const { account, name, key, health, same, text, backup } of lessThanBackups(view)) {
    const named = isNamedByOperator(view.request.words, key);
    if (losses.has(key) || !(same || named)) continue;
    const blockers = (health?.state?.messages ?? 0) > 0 && !named ? [writtenSince(key)] : [];
    const stub = health !== null;
    losses.set(key, { account, name, key, health, why: text, blockers, stub, another: !same, shownBy: backup });
  }
  // Once a damaged mirror has copied past its old end, the ledger shows no loss any more.
  for (const health of view.streams.filter(isDamagedMirror)) {
    const { account, name, key } = health;
    if (losses.has(key)) continue;
    losses.set(key, { account, name, key, health, why: mirrorDamageText(health), blockers: [], stub: true });
  }
  return [...losses.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

const writtenSince = (key: string): Blocker => ({
  code: "written-since",
  text: `${key} lost data and then received new messages`,
  hint: `To restore the backup and keep the new messages, pass either ${shellCommand`--restore ${key}`} or ${Flag.ifExists} merge.`,
});

/**
 * Streams that the operator asks to restore and that neither the cluster nor the ledger knows: only a backup may have
 * them.
 */
function onlyInBackups(view: View): readonly LostStream[] {
  const { words, clusterState } = view.request;
  return clusterState.later.accounts.flatMap(({ name: account, inventory, streams }) => {
    if (!isKnown(inventory)) return [];
    const known = new Set(streams.map(({ name }) => streamKey(account, name)));
    const named = words.restore.filter((key) => key.startsWith(`${account}/`));
    const unknown = named.filter((key) => !known.has(key) && !view.memory.has(key));
    return unknown.map((key): LostStream => {
      const name = key.slice(account.length + 1);
      const why = `${key} was specified with ${Flag.restore} and is not in the cluster or the cluster ledger`;
      return { account, name, key, health: null, why, blockers: [], stub: false };
    });
  });
}

/**
 * Relight removed every server that had the stream, and no living server holds anything of it. The cluster creates an
 * empty stream in its place, which need not be waited for. Once that has a leader, it is reported as a regression.
 */
export function isGivenUp(view: View, { key, leader, seen, group }: StreamHealth): boolean {
  const known = view.memory.get(key);
  const held = Math.max(known?.counters?.lastSeq ?? 0, known?.owed?.lastSeq ?? 0);
  if (leader !== null || seen === null || !isKnown(seen.replicas) || held === 0) return false;
  // What a removed server brings back with its disk does not count.
  const replicas = seen.replicas.filter(({ server }) => !isKeptOut(view, server));
  const home = known?.servers ?? [];
  const removed = home.length > 0 && home.every((server) => view.servers.get(server)?.removedAt != null);
  // The ledger may not know where the stream was, or know only where its stub is.
  const isStub = known?.owed != null && replicas.length > 0 && !group?.some((server) => mayReturn(view, server));
  return (removed || isStub) && replicas.every(({ state }) => state.lastSeq === 0);
}

function isKeptOut({ servers }: View, name: string): boolean {
  const server = servers.get(name);
  return server !== undefined && server.removedAt !== null && !server.member;
}

/** The loss of a stream whose restore by Relight was cut off, as the ledger says; null: no restore was. */
function cutOffLoss(view: View, known: LedgerStream, health: StreamHealth | null): LostStream | null {
  const { account, name, restoringAt } = known;
  if (restoringAt == null) return null;
  const key = streamKey(account, name);
  // Up to 2.14, a server that gives the restore up deletes whatever has the name, even a newer restore.
  const until = new Date(Date.parse(restoringAt) + timings.abandonedRestore.withinMs).toISOString();
  const why = `the restore of ${key} started at ${restoringAt} was interrupted`;
  const wait = waitStep({
    id: `restore:${key}`,
    target: { account, stream: name },
    why: `${why}. The server may still be processing the restore and could delete a new stream with the same name`,
    verify: verifications.streamGone,
    until,
  });
  const cutOff = { wait: until > view.request.now ? wait : null };
  return { account, name, key, health, why, blockers: [], stub: true, cutOff };
}

/** The operator asked to restore the stream, or Relight itself deleted it: nobody has to be asked. */
export function mayRestoreUnattended(view: View, key: string): boolean {
  return isNamedByOperator(view.request.words, key) || isDeletedByRelight(view, key);
}

/** Relight deleted the stream, or removed the last server that had it. */
export function isDeletedByRelight(view: View, key: string): boolean {
  const known = view.memory.get(key);
  return known?.owed != null || known?.deletedAt != null || wentWithItsHome(view, known);
}

/** The longest time from the probe before a removal to the probe that verified it, in ms. */
const removalMs = 60_000;

/** The stream was last seen just before Relight removed the last server that had it. */
function wentWithItsHome(view: View, known: LedgerStream | undefined): boolean {
  if (known === undefined || known.servers.length === 0) return false;
  const removals = known.servers.map((server) => view.servers.get(server)?.removedAt ?? null);
  if (removals.includes(null)) return false;
  const last = removals.sort().at(-1) ?? known.seenAt;
  return Math.abs(Date.parse(last) - Date.parse(known.seenAt)) <= removalMs;
}

function mayReturn(view: View, server: string): boolean {
  const health = view.servers.get(server);
  if (health === undefined || health.removedAt !== null) return false;
  return (
    health.kind === "silent" ||
    health.kind === "contradicted" ||
    health.kind === "starting" ||
    // A server that is not a member never had JetStream.
    (health.kind === "disabled" && health.member)
  );
}
