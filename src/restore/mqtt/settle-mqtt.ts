import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { Ground, RestoreJob } from "../job/restore-job.ts";
import { type PreparedRestore, prepareRestore, refusal } from "../plan/prepare-restore.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { decideMqtt } from "./decide-mqtt.ts";
import { isMqttInUse } from "./mqtt-in-use.ts";
import { findMqttLosses, timeBeforeLosses, wholeBackupAt } from "./mqtt-losses.ts";
import { type MqttBackup, mqttRefusal } from "./mqtt-texts.ts";
import { readSessions } from "./read-sessions.ts";

/**
 * Gives their results to the streams of MQTT that the job must refuse or leave alone. Returns the sources of all other
 * streams. Throws the errors of repository and API.
 */
export async function settleMqtt(job: RestoreJob, ground: Ground): Promise<readonly BackupSource[]> {
  const { sources, target, pending } = ground;
  const { ifExists, as, config } = job.choices;
  const own = sources.filter(({ stream }) => isMqttStream(stream) && (as ?? config?.name ?? stream) === stream);
  if (own.length === 0 || ifExists === "side-by-side") return sources;
  const byStream = Map.groupBy(own, ({ stream }) => stream);
  const { byName } = targetStreams(target);
  const live = [...byName.keys(), ...target.missing].filter(isMqttStream);
  const isFromRepository = own[0] instanceof RepositorySource;
  const losses = isFromRepository && live.length > 0 && ifExists === "merge" ? await findMqttLosses(job) : [];
  const mixed: string[] = [];
  for (const [stream, backups] of ifExists === "merge" ? byStream : []) {
    const isLost = losses.some((one) => one.stream === stream) || target.missing.includes(stream);
    if (live.includes(stream) ? isLost || (await isOlder(backups, byName.get(stream))) : await areOfTwoStreams(backups))
      mixed.push(stream);
  }
  const begun = [
    ...(job.journal?.finished.values() ?? []),
    ...pending.found.map(({ restore }) => restore.stream),
    ...losses.flatMap(({ stream, isUnfinished }) => (isUnfinished ? stream : [])),
  ];
  const isInUse = live.length > 0 && (await isMqttInUse(job.session.api));
  const sessions =
    isInUse && ifExists === "replace" ? await readSessions(job.context, job.session).catch(() => []) : [];
  const hasCleanSessions = sessions?.some(({ clean }) => clean) ?? false;
  const wanted = [...byStream.keys()];
  const decision = decideMqtt({ ifExists, wanted, live, mixed, begun, isInUse, hasCleanSessions });
  const settled = decision.refusal ? wanted.filter((stream) => !begun.includes(stream)) : decision.skipped;
  for (const stream of settled) {
    const backups = byStream.get(stream) as BackupSource[];
    const prepared = await asSkipped(job, ground, backups.at(-1) as BackupSource);
    const backup = decision.refusal && stream === settled.at(-1) ? await backupToReplace(job, own) : undefined;
    const refusals = decision.refusal ? [mqttRefusal(decision.refusal, backup)] : [];
    const action = decision.refusal ? "refuse" : "skip";
    const plan = { ...prepared.plan, action, refusals, changes: [], warnings: [] } as const;
    job.context.onEvent?.({ kind: "planned", plan });
    if (action === "skip") job.settle({ stream, status: "skipped", plan });
    else job.settle({ stream, status: "refused", plan, error: refusal({ ...prepared, plan }) });
  }
  return sources.filter(({ stream }) => !settled.includes(stream));
}

const asSkipped = async ({ context }: RestoreJob, { target }: Ground, source: BackupSource): Promise<PreparedRestore> =>
  prepareRestore(source, await source.describe(context.signal), target, { ifExists: "skip" });

/** Whether a person or an undo has chosen a backup that the live stream differs from. `latest` only means its losses. */
async function isOlder(backups: readonly BackupSource[], live: StreamInfo | undefined): Promise<boolean> {
  const isChosen = (one: BackupSource): boolean =>
    !(one instanceof RepositorySource) || one.state.chosenAt !== undefined || one.state.isBeforeLoss === true;
  const chosen = await Array.fromAsync(backups.filter(isChosen), (one) => one.describe());
  return chosen.some(
    ({ facts }) => facts.streamLastSequence !== live?.state.last_seq || facts.messages !== live.state.messages,
  );
}

async function areOfTwoStreams(backups: readonly BackupSource[]): Promise<boolean> {
  const records = await Array.fromAsync(backups, (one) =>
    one instanceof RepositorySource ? one.repository.readRecord(one.state.entry.record) : undefined,
  );
  return new Set(records.map((record) => record?.created)).size > 1;
}

/** The moment that was asked for, or else the one before the losses: `latest` may be a backup of the new streams. */
async function backupToReplace(job: RestoreJob, sources: readonly BackupSource[]): Promise<MqttBackup> {
  const [oldest] = sources;
  if (!(oldest instanceof RepositorySource)) return { directories: sources.map(({ location }) => location) };
  const { entry, chosenAt } = oldest.state;
  const time = chosenAt ?? timeBeforeLosses(await findMqttLosses(job)) ?? entry.takenAt;
  // The flags of a site lead to every account, so a command has to name it.
  const account = job.session.api.account === undefined ? undefined : entry.account;
  return { moment: await wholeBackupAt(oldest.repository, entry, time), account };
}
