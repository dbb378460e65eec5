import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import { type PreparedRestore, prepareRestore, refusal } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { decideMqtt, type MqttCase } from "./decide-mqtt.ts";
import { isMqttInUse } from "./mqtt-in-use.ts";
import { findMqttLosses, type MqttLoss, timeBeforeLosses, wholeBackupAt } from "./mqtt-losses.ts";
import { type MqttBackup, mqttRefusal } from "./mqtt-texts.ts";
import { readSessions } from "./read-sessions.ts";

type BackupsByStream = ReadonlyMap<string, readonly BackupSource[]>;

/**
 * Applies {@link decideMqtt} to a job: reports the MQTT streams that must be refused or skipped, and returns the sources
 * that remain to be restored. A stream that is restored under another name is exempt. Throws repository and API errors.
 */
export async function settleMqtt(job: RestoreJob, input: PlanInput): Promise<readonly BackupSource[]> {
  const { sources } = input;
  const { ifExists, as, config } = job.choices;
  const keepsName = (stream: string): boolean => (as ?? config?.name ?? stream) === stream;
  const mqttSources = sources.filter(({ stream }) => isMqttStream(stream) && keepsName(stream));
  if (mqttSources.length === 0 || ifExists === "side-by-side") return sources;
  const byStream = Map.groupBy(mqttSources, ({ stream }) => stream);
  const state = await observeMqtt(job, input, byStream, mqttSources[0] instanceof RepositorySource);
  const decision = decideMqtt(state);
  // A stream that an interrupted run has begun is finished despite a refusal.
  const settled = decision.refusal ? state.wanted.filter((stream) => !state.begun.includes(stream)) : decision.skipped;
  for (const stream of settled) {
    const backups = byStream.get(stream) as BackupSource[];
    const prepared = await planSkip(job, input, backups.at(-1) as BackupSource);
    // Only the last refusal suggests a backup, because one command replaces all MQTT streams.
    const backup = decision.refusal && stream === settled.at(-1) ? await suggestBackup(job, mqttSources) : undefined;
    const refusals = decision.refusal ? [mqttRefusal(decision.refusal, backup)] : [];
    const action = decision.refusal ? "refuse" : "skip";
    const plan = { ...prepared.plan, action, refusals, changes: [], warnings: [] } as const;
    job.context.onEvent?.({ kind: "planned", plan });
    if (action === "skip") job.settle({ stream, status: "skipped", plan });
    else job.settle({ stream, status: "refused", plan, error: refusal({ ...prepared, plan }) });
  }
  return sources.filter(({ stream }) => !settled.includes(stream));
}

async function observeMqtt(
  job: RestoreJob,
  { target, pending }: PlanInput,
  byStream: BackupsByStream,
  isFromRepository: boolean,
): Promise<MqttCase> {
  const { ifExists } = job.choices;
  const isMerge = ifExists === "merge";
  const live = [...targetStreams(target).byName.keys(), ...target.missing].filter(isMqttStream);
  const losses = isMerge && isFromRepository && live.length > 0 ? await findMqttLosses(job) : [];
  const mixed = isMerge ? await findMixedStreams(target, byStream, losses) : [];
  const begun = [
    ...(job.journal?.finished.values() ?? []),
    ...pending.found.map(({ restore }) => restore.stream),
    ...losses.filter(({ isUnfinished }) => isUnfinished).map(({ stream }) => stream),
  ];
  const isInUse = live.length > 0 && (await isMqttInUse(job.session.api));
  const sessions =
    isInUse && ifExists === "replace" ? await readSessions(job.context, job.session).catch(() => []) : [];
  const hasCleanSessions = sessions?.some(({ clean }) => clean) ?? false;
  return { ifExists, wanted: [...byStream.keys()], live, mixed, begun, isInUse, hasCleanSessions };
}

/** The streams in which a merge could combine two histories. */
async function findMixedStreams(
  target: RestoreTarget,
  byStream: BackupsByStream,
  losses: readonly MqttLoss[],
): Promise<string[]> {
  const isMixed = async (stream: string, backups: readonly BackupSource[]): Promise<boolean> => {
    // `missing` lists streams that exist but do not respond. They cannot be compared, so assume the worst.
    if (target.missing.includes(stream)) return true;
    const live = targetStreams(target).byName.get(stream);
    if (!live) return await spanRecreation(backups);
    return losses.some((loss) => loss.stream === stream) || (await differsFromChosenBackup(backups, live));
  };
  const mixed: string[] = [];
  for (const [stream, backups] of byStream) if (await isMixed(stream, backups)) mixed.push(stream);
  return mixed;
}

const planSkip = async (
  { context }: RestoreJob,
  { target }: PlanInput,
  source: BackupSource,
): Promise<PreparedRestore> =>
  prepareRestore(source, await source.describe(context.signal), target, { ifExists: "skip" });

/** Compares only backups that the operator or an undo has chosen. With `latest`, only recorded losses count. */
async function differsFromChosenBackup(backups: readonly BackupSource[], live: StreamInfo): Promise<boolean> {
  const isChosen = (source: BackupSource): boolean =>
    !(source instanceof RepositorySource) || source.state.chosenAt !== undefined || source.state.relation === "before";
  const chosen = await Array.fromAsync(backups.filter(isChosen), (source) => source.describe());
  return chosen.some(
    ({ facts }) => facts.streamLastSequence !== live.state.last_seq || facts.messages !== live.state.messages,
  );
}

/** Whether the stream was recreated between any two of the backups. */
async function spanRecreation(backups: readonly BackupSource[]): Promise<boolean> {
  const records = await Array.fromAsync(backups, (source) =>
    source instanceof RepositorySource ? source.repository.readRecord(source.state.entry.record) : undefined,
  );
  return new Set(records.map((record) => record?.created)).size > 1;
}

/** The requested point in time, or else the last before the losses. `latest` may be a backup of recreated streams. */
async function suggestBackup(job: RestoreJob, sources: readonly BackupSource[]): Promise<MqttBackup> {
  const [oldest] = sources;
  if (!(oldest instanceof RepositorySource)) return { directories: sources.map(({ location }) => location) };
  const { entry, chosenAt } = oldest.state;
  const time = chosenAt ?? timeBeforeLosses(await findMqttLosses(job)) ?? entry.takenAt;
  // Credentials for a whole site reach every account, so the suggested command must name one.
  const account = job.session.api.account === undefined ? undefined : entry.account;
  return { moment: await wholeBackupAt(oldest.repository, entry, time), account };
}
