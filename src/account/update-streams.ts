import { proveArchive } from "../archive/prove-archive.ts";
import type { StoredStream } from "../archive/read-backup.ts";
import type { StoredConfiguration } from "../archive/read-configuration.ts";
import { asRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { withCure } from "../hints/released-field.ts";
import type { StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { observeAllowed } from "../restore/plan/observe-target.ts";
import type { Refusal, RestoreTarget } from "../restore/plan/restore-plan.ts";
import type { Context } from "../system/context.ts";
import { executeUpdate } from "./execute-update.ts";
import { measureLosses } from "./measure-losses.ts";
import { planLiveConfig, planUpdate } from "./plan-update.ts";
import type { UpdateLoss, UpdateOptions, UpdatePlan, WantedStream } from "./update-plan.ts";

/** The settings of one stream in a backup. Its consumers are read only if the stream exists. */
export interface UpdateSource {
  readonly config: StreamConfig;
  readonly consumers: () => WantedStream["consumers"] | Promise<WantedStream["consumers"]>;
  /** Another note about the stream. */
  readonly note?: string | undefined;
}

export interface UpdateStreamsOptions extends Context, UpdateOptions {
  /** Plan only. */
  readonly dryRun: boolean;
  /** Called before an update that loses something. Without it, such updates are refused. */
  readonly agree?: (plan: UpdatePlan) => boolean | Promise<boolean>;
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: UpdateResult) => void;
}

export interface UpdateResult {
  readonly stream: string;
  readonly status: "updated" | "unchanged" | "planned" | "failed";
  /** What was changed and lost, or would be, as sentences. */
  readonly changes: readonly string[];
  readonly losses?: readonly UpdateLoss[] | undefined;
  /** Number of messages in the stream now. */
  readonly messages?: number;
  readonly error?: RelightError;
}

/**
 * Updates the configurations and consumers of existing streams. Messages are only lost if `agree` allows it. A failure
 * does not stop the others; streams that do not exist have no result. Throws CANCELLED, and what reading the account
 * throws.
 */
export async function updateStreams(
  session: Session,
  sources: readonly UpdateSource[],
  options: UpdateStreamsOptions,
): Promise<UpdateResult[]> {
  const results: UpdateResult[] = [];
  const settle = (result: UpdateResult): void => {
    results.push(result);
    options.onResult?.(result);
  };
  let target = await observeAllowed(session);
  for (let waiting = sources; waiting.length > 0;) {
    let moved = false;
    const blocked: { readonly one: UpdateSource; readonly result: UpdateResult }[] = [];
    for (const one of waiting) {
      if (options.signal?.aborted) throw cancelled();
      const updated = await updateOne(session, one, target, options);
      if (!updated) continue;
      const { result, info } = updated;
      if (lacksSubjects(result)) {
        blocked.push({ one, result });
        continue;
      }
      if (info) {
        const streams = target.streams.map((old) => (old.config.name === info.config.name ? info : old));
        target = { ...target, streams };
      }
      settle(result);
      moved = true;
    }
    // Try blocked streams again while others still change: those may have released the subjects.
    if (!moved) for (const { result } of blocked) settle(result);
    waiting = moved ? blocked.map(({ one }) => one) : [];
  }
  return results;
}

interface Updated {
  readonly result: UpdateResult;
  /** The stream after the update, or as it would be. */
  readonly info?: StreamInfo;
}

async function updateOne(
  session: Session,
  source: UpdateSource,
  target: RestoreTarget,
  options: UpdateStreamsOptions,
): Promise<Updated | undefined> {
  const { api } = session;
  const stream = source.config.name;
  let plan: UpdatePlan | undefined;
  try {
    const info = await api.findStream(stream);
    if (!info) return undefined;
    const live = { info, ...(await api.consumers(stream)) };
    const wanted = { config: source.config, consumers: await source.consumers() };
    const planned = planLiveConfig(wanted.config, info, target, options);
    const measured = await measureLosses(options, api, info, planned.config);
    plan = planUpdate(wanted, live, target, { planned, measured });
    const { messages } = info.state;
    if (plan.action === "refuse") throw refused(plan);
    const changes = said(plan, "possible data loss", source);
    if (options.dryRun) {
      const result = { stream, status: "planned", changes, losses: lossesOf(plan), messages } as const;
      return { result, info: { ...info, config: plan.config } };
    }
    if (plan.action === "unchanged") return { result: { stream, status: "unchanged", changes, messages }, info };
    if (plan.losses.length > 0 && !(await options.agree?.(plan))) throw notAgreed(plan);
    const now = await executeUpdate(options, api, plan, info);
    const result = {
      stream,
      status: "updated",
      changes: said(plan, "accepted data loss", source),
      losses: lossesOf(plan),
    } as const;
    return { result: { ...result, messages: now.state.messages }, info: now };
  } catch (error) {
    if (options.signal?.aborted) throw cancelled();
    const known = asRelightError(error);
    const failed = { stream, status: "failed", changes: [], error: known } as const;
    return { result: { ...failed, losses: plan && lossesOf(plan) } };
  }
}

const cancelled = (): RelightError =>
  new RelightError("CANCELLED", "the update was cancelled (completed updates are kept)");

const lossesOf = ({ losses }: UpdatePlan): UpdateResult["losses"] => (losses.length > 0 ? losses : undefined);

const said = ({ changes, losses, notes }: UpdatePlan, lost: string, { note }: UpdateSource): string[] => [
  ...changes,
  ...losses.map(({ text }) => `${lost}: ${text}`),
  ...notes,
  ...(note === undefined ? [] : [note]),
];

const lacksSubjects = ({ error }: UpdateResult): boolean => {
  const refusals = (error?.context.refusals ?? []) as readonly Pick<Refusal, "code">[];
  return refusals.length > 0 && refusals.every(({ code }) => code === "subjects");
};

function refused({ stream, refusals }: UpdatePlan): RelightError {
  return new RelightError(
    "RESTORE_REFUSED",
    `cannot update stream "${stream}": ${refusals.map(({ text }) => text).join("; ")}`,
    {
      context: { stream, refusals: refusals.map(withCure) },
      hint: [...new Set(refusals.map(({ hint }) => hint))].join(" "),
    },
  );
}

function notAgreed({ stream, losses }: UpdatePlan): RelightError {
  return new RelightError(
    "RESTORE_REFUSED",
    `stream "${stream}" was not updated because the update would lose data: ${losses.map(({ text }) => text).join("; ")}`,
    {
      context: { stream, losses },
      hint: `Pass ${Flag.dryRun} to review the plan, or ${Flag.yes} to accept the data loss.`,
    },
  );
}

/** Ephemeral consumers belong to the client that created them. */
const durable = (consumers: WantedStream["consumers"]): WantedStream["consumers"] =>
  consumers.filter(({ config }) => config.durable_name !== undefined);

/** Settings from backups in the directories layout. In a backup of the `nats` CLI, the consumers are in the archive. */
export function updateSources(streams: readonly StoredStream[]): UpdateSource[] {
  return streams.flatMap((stored) => {
    const { config, manifest } = stored;
    if (!config) return [];
    const consumers = async (): Promise<WantedStream["consumers"]> =>
      durable(manifest?.consumers ?? (await proveArchive(stored, {})).facts.consumers);
    return [{ config, consumers }];
  });
}

/** Settings from backups in the configuration layout. */
export const configurationSources = (streams: readonly StoredConfiguration[]): UpdateSource[] =>
  streams.map(({ config, consumers, data }) => ({
    config,
    consumers: () => consumers,
    note: data
      ? "the stream already exists, so only its configuration is updated. Messages were not restored"
      : undefined,
  }));
