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

/** How long to wait for a source's first message from the restored origin. */
const firstMessage: Patience = { withinMs: 1_000, everyMs: 100 };

const isOwn = (copy: PlannedCopy, live: LiveCopy): boolean =>
  copyName(live) === copy.stream && sourceKey(live.source) === copy.source;

/**
 * Sets `opt_start_seq` where the plan has one. Call it while the origin does not exist: no copy moves then. It changes
 * nothing else, so a kill leaves nothing to fix. Returns a note for each copy that could not be changed.
 */
export function setCopyStarts(
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  before: readonly LiveCopy[],
): Promise<string[]> {
  const failed = ({ stream, startSequence }: PlannedCopy, why: string): string =>
    `"${stream}" may re-copy all messages, because opt_start_seq ${startSequence} could not be set on its source. Cause: ${why}`;
  const starting = copies.filter(({ startSequence }) => startSequence !== undefined);
  return eachStream({ api, before }, starting, failed, (home, info, own) =>
    setStarts(home, info, own, (copy) => copy.startSequence),
  );
}

/**
 * Makes copies ask the restored origin at once. By themselves they do so after 10 to 30 s, or up to 2 minutes if it was
 * gone for long. Nothing hurries a mirror with one replica. `before`: the copies as they were when the origin had
 * just gone. Returns notes.
 */
export async function wakeCopies(
  context: Context,
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  before: readonly LiveCopy[],
): Promise<string[]> {
  const failed = ({ stream }: PlannedCopy, why: string): string =>
    `"${stream}" may take 2 minutes to resume copying, because it was not reconnected. Cause: ${why}`;
  const waking = copies.filter(({ kind, reconnects }) => kind === "mirror" || reconnects);
  const left: string[] = [];
  const notes = await eachStream({ api, before }, waking, failed, async (home, info, own) => {
    if (info.config.mirror) return await electAgain(uncancelled(context), home, info);
    const [first] = own as [PlannedCopy];
    const live = before.find((one) => isOwn(first, one));
    if (live && mayRepeat(live, api.serverVersion, Date.parse(info.ts ?? "") - Date.parse(live.info.ts ?? "")))
      left.push(failed(first, "reconnecting can cause duplicates on this server version"));
    else await reconnectSources(home, info.config, (source) => own.some((copy) => copy.source === sourceKey(source)));
  });
  return [...notes, ...left, ...(await takeStartsBack(uncancelled(context), api, copies, before))];
}

/**
 * A source needs its `opt_start_seq` until it has a message of the restored origin: a new leader would start again
 * otherwise. Afterwards it does harm if the origin is ever created again, so it is taken back where one comes soon.
 */
async function takeStartsBack(
  context: Context,
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  before: readonly LiveCopy[],
): Promise<string[]> {
  const hasCopied = async (copy: PlannedCopy): Promise<boolean> => {
    const [now] = await copiesNow(
      api,
      before.filter((one) => isOwn(copy, one)).map((one) => known.get(copy) ?? one),
    );
    if (now) known.set(copy, now);
    return now !== undefined && now.seen >= copy.continuesAt;
  };
  const known = new Map<PlannedCopy, LiveCopy>();
  const all = copies.filter(({ startSequence }) => startSequence !== undefined);
  const waiting = new Set(all);
  await until(context, firstMessage, async () => {
    for (const copy of waiting) if (await hasCopied(copy)) waiting.delete(copy);
    return waiting.size === 0;
  });
  const stays = ({ stream, startSequence }: PlannedCopy): string =>
    `a source of "${stream}" still has opt_start_seq ${startSequence}. Remove the setting once the stream has copied a new message`;
  const done = all.filter((copy) => !waiting.has(copy));
  const startOf = (copy: PlannedCopy): unknown => before.find((one) => isOwn(copy, one))?.source.opt_start_seq;
  return [
    ...[...waiting].map(stays),
    ...(await eachStream({ api, before }, done, stays, (home, info, own) => setStarts(home, info, own, startOf))),
  ];
}

async function setStarts(
  api: JetStreamApi,
  { config }: StreamInfo,
  copies: readonly PlannedCopy[],
  startOf: (copy: PlannedCopy) => unknown,
): Promise<void> {
  const sources = (config.sources ?? []).map((source): StreamSource => {
    const copy = copies.find((one) => one.source === sourceKey(source));
    return copy ? { ...source, opt_start_seq: startOf(copy) } : source;
  });
  await api.updateStream({ ...config, sources });
}

/** A new leader connects to the origin at once. */
async function electAgain(context: Context, api: JetStreamApi, { config, cluster }: StreamInfo): Promise<void> {
  const followers = cluster?.replicas ?? [];
  if (followers.length === 0 || !followers.every(({ current }) => current)) return;
  await api.request(`STREAM.LEADER.STEPDOWN.${config.name}`);
  await until(context, timings.stepDown, async () => {
    const asked = api.request<StreamInfo>(`STREAM.INFO.${config.name}`, undefined, { timeoutMs: 500 });
    const leader = (await asked.catch(ignoreUnlessCancelled))?.cluster?.leader;
    return Boolean(leader) && leader !== cluster?.leader;
  });
}

/** Attaches the sources that a killed restore left detached, and returns the account as it is then. */
export async function attachLeftSources(api: JetStreamApi, target: RestoreTarget): Promise<RestoreTarget> {
  if (!target.streams.some(({ config }) => isDetached(config))) return target;
  const attach = async (info: StreamInfo): Promise<StreamInfo> =>
    (isDetached(info.config) && (await api.updateStream(withAllSources(info.config)).catch(ignoreUnlessCancelled))) ||
    info;
  return { ...target, streams: await Promise.all(target.streams.map(attach)) };
}

/** Origins are restored side by side, and two updates of one copy would undo each other. */
const turns = new WeakMap<JetStreamApi, Promise<unknown>>();

/** `before` tells in which account each copy is. */
async function eachStream(
  { api, before }: { readonly api: JetStreamApi; readonly before: readonly LiveCopy[] },
  copies: readonly PlannedCopy[],
  failed: (copy: PlannedCopy, why: string) => string,
  change: (home: JetStreamApi, info: StreamInfo, own: readonly PlannedCopy[]) => Promise<void>,
): Promise<string[]> {
  const notes: string[] = [];
  for (const [name, own] of Map.groupBy(copies, ({ stream }) => stream)) {
    const live = before.find((one) => copyName(one) === name);
    const home = live?.home?.api ?? api;
    const changeOne = async (): Promise<void> => {
      try {
        const info = await home.findStream(live?.info.config.name ?? name);
        if (info) await change(home, info, own);
      } catch (error) {
        notes.push(...own.map((copy) => failed(copy, error instanceof Error ? error.message : String(error))));
      }
    };
    const done = (turns.get(home) ?? Promise.resolve()).then(changeOne);
    turns.set(home, done);
    await done;
  }
  return notes;
}
