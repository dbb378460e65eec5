import type { StreamInfo, StreamSource } from "../../../jetstream/api-types.ts";
import { isDetached, reconnectSources, withAllSources } from "../../../jetstream/copies/detach-sources.ts";
import { sourceKey } from "../../../jetstream/copies/source-positions.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, uncancelled } from "../../../system/context.ts";
import { type Patience, until } from "../../../system/until.ts";
import { copiesNow, copyName, ignoreUnlessCancelled, type LiveCopy } from "../../plan/live-copies.ts";
import { mayRepeat } from "../../plan/plan-copies.ts";
import type { PlannedCopy, RestoreTarget } from "../../plan/restore-plan.ts";

// Makes replication resume after a restore. The restored stream is the origin, and a copy is a mirror or a source that
// reads from it. `copies` is the plan for each, and `observed` is their state just after the origin was deleted.

/** How long to wait for a source's first message from the restored origin. */
const firstMessage: Patience = { withinMs: 1_000, everyMs: 100 };

const isSameCopy = (copy: PlannedCopy, live: LiveCopy): boolean =>
  copyName(live) === copy.stream && sourceKey(live.source) === copy.source;

/**
 * Sets the planned `opt_start_seq` of each source. Call this while the origin does not exist, so that no copy can
 * advance. A crash leaves nothing to repair. Returns a note for each copy that could not be updated.
 */
export function setCopyStarts(
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  observed: readonly LiveCopy[],
): Promise<string[]> {
  const failureNote = ({ stream, startSequence }: PlannedCopy, reason: string): string =>
    `"${stream}" may re-copy all messages, because opt_start_seq ${startSequence} could not be set on its source. Cause: ${reason}`;
  const starting = copies.filter(({ startSequence }) => startSequence !== undefined);
  return updateEachStream({ api, observed }, starting, failureNote, (copyApi, info, streamCopies) =>
    setStarts(copyApi, info, streamCopies, (copy) => copy.startSequence),
  );
}

/**
 * Reconnects the copies to the restored origin, and returns notes. On their own they retry after 10 to 30 s, or up to 2
 * minutes after a long outage. A mirror with one replica cannot be made to reconnect sooner.
 */
export async function wakeCopies(
  context: Context,
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  observed: readonly LiveCopy[],
): Promise<string[]> {
  const failureNote = ({ stream }: PlannedCopy, reason: string): string =>
    `"${stream}" may take 2 minutes to resume copying, because it was not reconnected. Cause: ${reason}`;
  const waking = copies.filter(({ kind, reconnects }) => kind === "mirror" || reconnects);
  const skipped: string[] = [];
  const notes = await updateEachStream({ api, observed }, waking, failureNote, async (copyApi, info, streamCopies) => {
    if (info.config.mirror) return await stepDownLeader(uncancelled(context), copyApi, info);
    const [first] = streamCopies as [PlannedCopy];
    const live = observed.find((candidate) => isSameCopy(first, candidate));
    const elapsedMs = Date.parse(info.ts ?? "") - Date.parse(live?.info.ts ?? "");
    if (live && mayRepeat(live, api.hostVersion, elapsedMs)) {
      skipped.push(failureNote(first, "reconnecting can cause duplicates on this server version"));
      return;
    }
    await reconnectSources(copyApi, info.config, (source) =>
      streamCopies.some((copy) => copy.source === sourceKey(source)),
    );
  });
  return [...notes, ...skipped, ...(await revertStarts(uncancelled(context), api, copies, observed))];
}

/**
 * Reverts `opt_start_seq` on the sources that copy a message soon, and returns a note for the others. A source needs
 * the setting until its first message, or a new leader would start over. Afterwards it would skip messages if the
 * origin is ever recreated.
 */
async function revertStarts(
  context: Context,
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  observed: readonly LiveCopy[],
): Promise<string[]> {
  const changed = copies.filter(({ startSequence }) => startSequence !== undefined);
  const idle = await awaitFirstMessages(context, api, changed, observed);
  const resumed = changed.filter((copy) => !idle.has(copy));
  const reminder = ({ stream, startSequence }: PlannedCopy): string =>
    `a source of "${stream}" still has opt_start_seq ${startSequence}. Remove the setting once the stream has copied a new message`;
  const originalStart = (copy: PlannedCopy): unknown =>
    observed.find((live) => isSameCopy(copy, live))?.source.opt_start_seq;
  const failures = await updateEachStream({ api, observed }, resumed, reminder, (copyApi, info, streamCopies) =>
    setStarts(copyApi, info, streamCopies, originalStart),
  );
  return [...Array.from(idle, reminder), ...failures];
}

/** Waits briefly for each copy's first message from the restored origin. Returns the copies that still have none. */
async function awaitFirstMessages(
  context: Context,
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  observed: readonly LiveCopy[],
): Promise<ReadonlySet<PlannedCopy>> {
  const lastObserved = new Map<PlannedCopy, LiveCopy>();
  const hasCopied = async (copy: PlannedCopy): Promise<boolean> => {
    const previous = observed.filter((live) => isSameCopy(copy, live)).map((live) => lastObserved.get(copy) ?? live);
    const [current] = await copiesNow(api, previous);
    if (!current) return false;
    lastObserved.set(copy, current);
    return current.seen >= copy.continuesAt;
  };
  const idle = new Set(copies);
  await until(context, firstMessage, async () => {
    for (const copy of idle) if (await hasCopied(copy)) idle.delete(copy);
    return idle.size === 0;
  });
  return idle;
}

async function setStarts(
  api: JetStreamApi,
  { config }: StreamInfo,
  copies: readonly PlannedCopy[],
  startOf: (copy: PlannedCopy) => unknown,
): Promise<void> {
  const sources = (config.sources ?? []).map((source): StreamSource => {
    const copy = copies.find((candidate) => candidate.source === sourceKey(source));
    return copy ? { ...source, opt_start_seq: startOf(copy) } : source;
  });
  await api.updateStream({ ...config, sources });
}

/** A new leader connects to the origin at once. */
async function stepDownLeader(context: Context, api: JetStreamApi, { config, cluster }: StreamInfo): Promise<void> {
  const followers = cluster?.replicas ?? [];
  if (followers.length === 0 || !followers.every(({ current }) => current)) return;
  await api.request(`STREAM.LEADER.STEPDOWN.${config.name}`);
  await until(context, timings.stepDown, async () => {
    const asked = api.request<StreamInfo>(`STREAM.INFO.${config.name}`, undefined, { timeoutMs: 500 });
    const leader = (await asked.catch(ignoreUnlessCancelled))?.cluster?.leader;
    return Boolean(leader) && leader !== cluster?.leader;
  });
}

/** Reattaches the sources that an interrupted restore left detached, and returns the updated target. */
export async function attachLeftSources(api: JetStreamApi, target: RestoreTarget): Promise<RestoreTarget> {
  if (!target.streams.some(({ config }) => isDetached(config))) return target;
  const attach = async (info: StreamInfo): Promise<StreamInfo> => {
    if (!isDetached(info.config)) return info;
    return (await api.updateStream(withAllSources(info.config)).catch(ignoreUnlessCancelled)) ?? info;
  };
  return { ...target, streams: await Promise.all(target.streams.map(attach)) };
}

/** Serializes updates. Origins are restored concurrently, and two read-modify-write cycles on one copy would race. */
const updateQueues = new WeakMap<JetStreamApi, Promise<unknown>>();

/**
 * Calls `change` once for each stream among `copies`, with the API of that stream's account. Returns failures as notes.
 */
async function updateEachStream(
  { api, observed }: { readonly api: JetStreamApi; readonly observed: readonly LiveCopy[] },
  copies: readonly PlannedCopy[],
  failureNote: (copy: PlannedCopy, reason: string) => string,
  change: (copyApi: JetStreamApi, info: StreamInfo, streamCopies: readonly PlannedCopy[]) => Promise<void>,
): Promise<string[]> {
  const notes: string[] = [];
  for (const [name, streamCopies] of Map.groupBy(copies, ({ stream }) => stream)) {
    const live = observed.find((candidate) => copyName(candidate) === name);
    const copyApi = live?.home?.api ?? api;
    const changeOne = async (): Promise<void> => {
      try {
        const info = await copyApi.findStream(live?.info.config.name ?? name);
        if (info) await change(copyApi, info, streamCopies);
      } catch (error) {
        notes.push(
          ...streamCopies.map((copy) => failureNote(copy, error instanceof Error ? error.message : String(error))),
        );
      }
    };
    const done = (updateQueues.get(copyApi) ?? Promise.resolve()).then(changeOne);
    updateQueues.set(copyApi, done);
    await done;
  }
  return notes;
}
