import type { StoredConfiguration } from "../archive/read-configuration.ts";
import { asRelightError, isRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { withCure } from "../hints/released-field.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { findCreationRefusals } from "../restore/create/refuse-not-loaded.ts";
import { awaitWorkers, watchOf } from "../restore/job/await-workers.ts";
import type { StreamRestoreResult } from "../restore/job/restore-result.ts";
import type { RunOptions } from "../restore/job/run-options.ts";
import { runTasks, streamTask } from "../restore/job/schedule.ts";
import { SafetyPlace } from "../restore/journal/safety/safety-place.ts";
import { configRefusals, sourceRefusals } from "../restore/plan/config-refusals.ts";
import { withRoomForConsumers } from "../restore/plan/consumer-fit.ts";
import { type Fault, notesWithFaults } from "../restore/plan/fault.ts";
import { checkPlacement } from "../restore/plan/find-placement.ts";
import type { LossReport } from "../restore/plan/loss-report.ts";
import { observeAllowed } from "../restore/plan/observe-target.ts";
import { planConfig } from "../restore/plan/plan-config.ts";
import type { RestoreTarget } from "../restore/plan/restore-plan.ts";
import { restoreWithoutWaiting } from "../restore/restore-streams.ts";
import { startNote, startWithin } from "../restore/send/publish/start-within.ts";
import { directorySources } from "../source/directory-source.ts";
import { countText } from "../text/text.ts";
import { consumerToSend } from "./plan-consumer-updates.ts";

export interface ConfigurationRestoreOptions extends Omit<RunOptions, "onResult" | "agree"> {
  readonly streams: readonly StoredConfiguration[];
  readonly onResult?: (result: ConfigurationRestoreResult) => void;
  /** Gets the report of each stream whose messages were restored. */
  readonly onLossReport?: (report: LossReport) => void;
}

interface RestoreOneOptions extends ConfigurationRestoreOptions {
  readonly target: RestoreTarget;
  readonly safety: SafetyPlace;
  /** See {@link restoreWithoutWaiting}. */
  readonly restored: Map<string, number>;
  /** Gets the restores whose workers are awaited at the end, by the names in the backup. */
  readonly watched: Map<string, StreamRestoreResult>;
}

export interface ConfigurationRestoreResult {
  readonly stream: string;
  readonly status: "created" | "restored" | "skipped" | "planned" | "failed";
  /** What was done and changed, or would be, as sentences. */
  readonly changes: readonly string[];
  readonly messages?: number;
  /** What is wrong with the workers of a stream that was replaced. */
  readonly faults?: readonly Fault[];
  readonly error?: RelightError;
}

/** Restores the configuration layout, stream by stream; a failure does not stop the others. Throws CANCELLED. */
export async function restoreConfiguration(
  session: Session,
  options: ConfigurationRestoreOptions,
): Promise<ConfigurationRestoreResult[]> {
  const results: ConfigurationRestoreResult[] = [];
  if (options.streams.length === 0) return results;
  const restored = new Map<string, number>();
  const watched = new Map<string, StreamRestoreResult>();
  const target = await observeAllowed(session);
  const safety = new SafetyPlace({ ...options, ...options.choices });
  const tasks = options.streams.map((stored) => ({ ...streamTask(stored.config), stored }));
  await runTasks(tasks, {
    capacity: 1,
    work: async ({ stored }) => {
      if (options.signal?.aborted)
        throw new RelightError("CANCELLED", "the restore was cancelled (streams that were already restored are kept)");
      let result: ConfigurationRestoreResult;
      try {
        result = await restoreOne(session, stored, { ...options, restored, watched, target, safety });
      } catch (error) {
        const known = asRelightError(error);
        if (known.code === "CANCELLED") throw known;
        result = { stream: stored.stream, status: "failed", changes: [], error: known };
      }
      results.push(result);
      if (!watched.has(stored.stream)) options.onResult?.(result);
    },
  });
  await awaitWorkers(options, [...watched.values()]);
  for (const [at, result] of results.entries()) {
    const found = await watchOf(watched.get(result.stream))?.findings;
    if (!found) continue;
    const { faults } = found;
    const seen = {
      ...result,
      changes: [...result.changes, ...notesWithFaults(found)],
      ...(faults.length > 0 && { faults }),
    };
    results[at] = seen;
    options.onResult?.(seen);
  }
  return results;
}

async function restoreOne(
  session: Session,
  stored: StoredConfiguration,
  options: RestoreOneOptions,
): Promise<ConfigurationRestoreResult> {
  const { stream } = stored;
  const { ifExists, dryRun } = options.choices;
  const existing = await session.api.findStream(stream);
  // Do not skip a half-made stream: the restore plan decides about it.
  const halfMade = options.shared?.pending?.found.some(
    ({ restore, state }) => restore.stream === stream && state !== "missing",
  );
  if (existing && ifExists === "skip" && !(halfMade && stored.data)) {
    return { stream, status: "skipped", changes: [], messages: existing.state.messages };
  }
  if (existing && ifExists === "fail") {
    throw new RelightError("STREAM_EXISTS", `Stream "${stream}" already exists`, {
      context: { stream },
      hint: `Pass ${Flag.updateStreams} to update the existing stream's configuration to match the backup.`,
    });
  }
  if (stored.data) return restoreData(session, stored, options);
  if (existing) {
    throw new RelightError(
      "RESTORE_REFUSED",
      `stream "${stream}" already exists, and the backup contains only its configuration`,
      {
        context: { stream },
        hint: `Pass ${Flag.updateStreams} to apply the configuration from the backup and keep the existing messages.`,
      },
    );
  }
  const refusal = (await findCreationRefusals({ signal: options.signal }, session, [stream])).get(stream);
  if (refusal) throw refusal;
  const { config, changes } = plannedConfig(stored, options);
  if (dryRun) {
    return {
      stream,
      status: "planned",
      changes: ["will be created empty", ...changes, ...consumerNames(stored)],
    };
  }
  await session.api.createStream(config);
  const consumers = await restoreConsumers(session, stored, stream);
  return { stream, status: "created", changes: [...changes, ...consumers], messages: 0 };
}

/** Restores the data with its consumers, and then creates those that only have a configuration file. */
async function restoreData(
  session: Session,
  stored: StoredConfiguration,
  options: RestoreOneOptions,
): Promise<ConfigurationRestoreResult> {
  const { stream, data } = stored;
  const [result] = await restoreWithoutWaiting(session, {
    ...options,
    shared: { ...options.shared, place: options.safety, restored: options.restored },
    sources: directorySources(data ? [data] : []),
    onResult: () => {},
  });
  if (result && watchOf(result)) options.watched.set(stream, result);
  if (result?.lossReport) options.onLossReport?.(result.lossReport);
  switch (result?.status) {
    case "restored": {
      // The stream has another name if it was restored next to an existing one.
      const consumers = await restoreConsumers(session, stored, result.stream);
      const { safety } = result.done;
      const before = safety === undefined ? [] : [`saved the previous state in ${safety}`];
      const messages = result.done.info.state.messages;
      return {
        stream,
        status: "restored",
        changes: [...result.plan.changes, ...result.done.outcome.notes, ...consumers, ...before],
        messages,
      };
    }
    case "planned":
      return {
        stream,
        status: "planned",
        changes: [
          `will be restored with ${countText(result.plan.expected.messages, "message")}`,
          ...result.plan.changes,
          ...result.plan.warnings,
        ],
      };
    case "failed":
    case "refused":
      throw result.error;
    default:
      throw new RelightError("INTERNAL", `restore of "${stream}" returned no result`);
  }
}

/**
 * Creates missing consumers. Returns sentences about what it did. An API error also says that the stream exists now.
 */
async function restoreConsumers({ api }: Session, stored: StoredConfiguration, stream: string): Promise<string[]> {
  const { config, state } = await api.streamInfo(stream);
  const present = new Set((await api.consumers(stream)).consumers.map((info) => info.name));
  const said: string[] = [];
  for (const { name, config: given } of stored.consumers.filter((consumer) => !present.has(consumer.name))) {
    const { config: wanted, notes } = consumerToSend(name, given, config, api.hostVersion);
    said.push(...notes);
    const request = { stream_name: stream, config: startWithin(wanted, state.last_seq) };
    try {
      await api.request(`CONSUMER.DURABLE.CREATE.${stream}.${name}`, request);
    } catch (error) {
      if (!isRelightError(error)) throw error;
      const message = `created stream "${stream}", but failed to create consumer "${name}": ${error.message}`;
      const { context, hint } = error;
      throw new RelightError(error.code, message, { cause: error, context, hint });
    }
    said.push(`consumer "${name}" created${startNote(wanted, state.last_seq)}`);
  }
  return said;
}

const consumerNames = (stored: StoredConfiguration): string[] =>
  stored.consumers.map((consumer) => `consumer "${consumer.name}" will be created`);

/** The configuration of a stream without messages. Throws RESTORE_REFUSED if the server would refuse it. */
function plannedConfig(
  { config: backup, consumers }: StoredConfiguration,
  { target, choices }: RestoreOneOptions,
): { readonly config: StreamConfig; readonly changes: readonly string[] } {
  const changes: string[] = [];
  const nothing = { messages: 0, firstSequence: 0, streamLastSequence: 0 };
  const { first_seq: first, ...rest } = backup;
  const planned = planConfig({ config: rest, facts: nothing }, target, choices, { changes, warnings: [] });
  // first_seq is safe here, because the stream is empty.
  const begins = first && versionRules(target.version).firstSequence ? { first_seq: first } : {};
  const config = withRoomForConsumers({ ...planned, ...begins }, consumers, target, changes);
  const hints = {
    config: `Create the stream manually: ${shellCommand`nats stream add ${backup.name}`}`,
    subjects: "Change the subjects of one of the overlapping streams.",
  };
  const refusals = [
    ...configRefusals(config, target, hints),
    ...sourceRefusals(backup, target.version),
    ...checkPlacement(config, target).refusals,
  ];
  if (refusals.length === 0) return { config, changes };
  const reasons = refusals.map(({ text }) => text).join("; ");
  throw new RelightError("RESTORE_REFUSED", `cannot create stream "${backup.name}": ${reasons}`, {
    context: { stream: backup.name, refusals: refusals.map(withCure) },
    hint: refusals.map(({ hint }) => hint).join(" "),
  });
}
