import { setTimeout as sleep } from "node:timers/promises";
import type { StreamInfo, StreamSource } from "../../jetstream/api-types.ts";
import { isDetached, reconnectSources, withAllSources } from "../../jetstream/copies/detach-sources.ts";
import { sourceKey } from "../../jetstream/copies/source-positions.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { unlessCancelled } from "../plan/live-copies.ts";
import type { PlannedCopy, RestoreTarget } from "../plan/restore-plan.ts";

/** How long to wait for a mirror's new leader. */
const electionMs = 5_000;

/**
 * Sets `opt_start_seq` where the plan has one. Call it while the origin does not exist: no copy moves then. It changes
 * nothing else, so a kill leaves nothing to mend. Returns a note for each copy that could not be changed.
 */
export function setCopyStarts(api: JetStreamApi, copies: readonly PlannedCopy[]): Promise<string[]> {
  const failed = ({ stream, startSequence }: PlannedCopy, why: string): string =>
    `"${stream}" may copy everything again, because its source could not get opt_start_seq ${startSequence}: ${why}`;
  const starting = copies.filter(({ startSequence }) => startSequence !== undefined);
  return eachStream(api, starting, failed, async ({ config }, own) => {
    const sources = (config.sources ?? []).map((source): StreamSource => {
      const start = own.find((copy) => copy.source === sourceKey(source))?.startSequence;
      return start === undefined ? source : { ...source, opt_start_seq: start };
    });
    await api.updateStream({ ...config, sources });
  });
}

/**
 * Makes copies ask the restored origin at once. By themselves they do so after 10 to 30 s, or up to 2 minutes if it was
 * gone for long. Nothing hurries a mirror with one replica. Returns a note for each failure.
 */
export function wakeCopies(api: JetStreamApi, copies: readonly PlannedCopy[]): Promise<string[]> {
  const failed = ({ stream }: PlannedCopy, why: string): string =>
    `"${stream}" may take 2 minutes to continue, because it could not be reconnected: ${why}`;
  const waking = copies.filter(({ kind, reconnects }) => kind === "mirror" || reconnects);
  return eachStream(api, waking, failed, async (info, own) => {
    if (info.config.mirror) return await electAgain(api, info);
    await reconnectSources(api, info.config, (source) => own.some((copy) => copy.source === sourceKey(source)));
  });
}

/** A new leader connects to the origin at once. */
async function electAgain(api: JetStreamApi, { config, cluster }: StreamInfo): Promise<void> {
  const followers = cluster?.replicas ?? [];
  if (followers.length === 0 || !followers.every(({ current }) => current)) return;
  await api.request(`STREAM.LEADER.STEPDOWN.${config.name}`);
  for (const until = Date.now() + electionMs; Date.now() < until; await sleep(100)) {
    const asked = api.request<StreamInfo>(`STREAM.INFO.${config.name}`, undefined, { timeoutMs: 500 });
    const leader = (await asked.catch(unlessCancelled))?.cluster?.leader;
    if (leader && leader !== cluster?.leader) return;
  }
}

/** Attaches the sources that a killed restore left detached, and returns the account as it is then. */
export async function attachLeftSources(api: JetStreamApi, target: RestoreTarget): Promise<RestoreTarget> {
  if (!target.streams.some(({ config }) => isDetached(config))) return target;
  const attach = async (info: StreamInfo): Promise<StreamInfo> =>
    (isDetached(info.config) && (await api.updateStream(withAllSources(info.config)).catch(unlessCancelled))) || info;
  return { ...target, streams: await Promise.all(target.streams.map(attach)) };
}

/** Origins are restored side by side, and two updates of one copy would undo each other. */
const turns = new WeakMap<JetStreamApi, Promise<unknown>>();

function eachStream(
  api: JetStreamApi,
  copies: readonly PlannedCopy[],
  failed: (copy: PlannedCopy, why: string) => string,
  change: (info: StreamInfo, own: readonly PlannedCopy[]) => Promise<void>,
): Promise<string[]> {
  if (copies.length === 0) return Promise.resolve([]);
  const changeAll = async (): Promise<string[]> => {
    const notes: string[] = [];
    for (const [name, own] of Map.groupBy(copies, ({ stream }) => stream)) {
      try {
        const info = await api.findStream(name);
        if (info) await change(info, own);
      } catch (error) {
        notes.push(...own.map((copy) => failed(copy, error instanceof Error ? error.message : String(error))));
      }
    }
    return notes;
  };
  const done = (turns.get(api) ?? Promise.resolve()).then(changeAll);
  turns.set(api, done);
  return done;
}
