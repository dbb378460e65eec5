import { ignoring, isRelightError, RelightError } from "../errors.ts";
import { hasErrCode } from "../jetstream/api-error.ts";
import { ApiErrorCode } from "../jetstream/api-error-codes.ts";
import type { StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import { comparedConsumer, comparedStream, differingFields } from "../jetstream/compared-config.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import { removesAcknowledged } from "../jetstream/limit-of.ts";
import { timings } from "../jetstream/timings.ts";
import { type Context, uncancelled } from "../system/context.ts";
import { retry, until } from "../system/until.ts";
import type { UpdatePlan } from "./update-plan.ts";

/**
 * Carries out the plan, and reads the result back. Returns the updated stream.
 *
 * Throws SOURCE_CHANGED, what the API throws, with the changes that were already made (`context.changed`), and
 * RESTORE_MISMATCH if the server has other values than those that were sent.
 */
export async function executeUpdate(
  context: Context,
  api: JetStreamApi,
  plan: UpdatePlan,
  before: StreamInfo,
): Promise<StreamInfo> {
  const { stream, config } = plan;
  const done: string[] = [];
  const first = configBeforeConsumers(before.config, config);
  const last = first !== config;
  // The stream may have changed while the user confirmed the plan.
  const { config: now } = await api.streamInfo(stream);
  if (!isSame(before.config, now)) {
    const message = `the configuration of "${stream}" changed after the update was planned, so the update was not applied`;
    throw new RelightError("SOURCE_CHANGED", message, { context: { stream }, hint: "Rerun the command." });
  }
  try {
    if (plan.changesStream && !isSame(before.config, first)) {
      await api.updateStream(first).catch(ignoreTimeout);
      done.push("stream configuration");
    }
    for (const { name, action, config: consumer } of plan.consumers) {
      const request = { stream_name: stream, config: consumer };
      const send = (): Promise<unknown> => api.request(`CONSUMER.DURABLE.CREATE.${stream}.${name}`, request);
      await retry(uncancelled(context), timings.replication, send, lacksReplicas).catch(async (error: unknown) => {
        ignoreTimeout(error);
        // The plan counts on this consumer: without it, interest retention would delete its messages.
        if (becomesInterest(before.config, config) && !(await hasConsumer(api, stream, name))) throw error;
      });
      done.push(`consumer "${name}" (${action === "create" ? "created" : "edited"})`);
    }
    if (last) await api.updateStream(config).catch(ignoreTimeout);
  } catch (error) {
    if (!isRelightError(error)) throw error;
    const changed = done.length === 0 ? "nothing was changed" : `already changed: ${done.join(", ")}`;
    throw new RelightError(error.code, `failed to complete the update of "${stream}": ${error.message}; ${changed}`, {
      cause: error,
      context: { ...error.context, stream, changed: done },
      hint: error.hint,
    });
  }
  return confirmUpdate(uncancelled(context), api, plan);
}

const becomesInterest = (before: StreamConfig, after: StreamConfig): boolean =>
  after.retention === "interest" && !removesAcknowledged(before);

const hasConsumer = async (api: JetStreamApi, stream: string, name: string): Promise<boolean> =>
  (await api.consumers(stream)).consumers.some((consumer) => consumer.name === name);

const isSame = (before: StreamConfig, after: StreamConfig): boolean =>
  differingFields(comparedStream(before), comparedStream(after)).length === 0;

/**
 * The configuration to set before the consumers are updated. Two settings must wait for them: an interest stream
 * without consumers deletes its messages, and the server refuses limits that a consumer still exceeds.
 */
function configBeforeConsumers(before: StreamConfig, after: StreamConfig): StreamConfig {
  const toInterest = becomesInterest(before, after);
  const limits = (after.consumer_limits ?? {}) as Readonly<Record<string, number>>;
  const now = (before.consumer_limits ?? {}) as Readonly<Record<string, number>>;
  const tighter = Object.keys(limits).some(
    (field) => (limits[field] ?? 0) > 0 && (limits[field] ?? 0) < (now[field] || Number.POSITIVE_INFINITY),
  );
  if (!toInterest && !tighter) return after;
  return {
    ...after,
    retention: toInterest ? "limits" : after.retention,
    consumer_limits: tighter ? before.consumer_limits : after.consumer_limits,
  };
}

/** 2.15 confirms an update before the stream has its new replicas. Meanwhile it refuses them to consumers. */
const lacksReplicas = hasErrCode(ApiErrorCode.moreReplicasThanStream);

/** A timeout is no failure: the result is read back later. */
const ignoreTimeout = ignoring("TIMEOUT");

/** A cluster takes a moment until all servers show an accepted change. */
async function confirmUpdate(context: Context, api: JetStreamApi, plan: UpdatePlan): Promise<StreamInfo> {
  const ask = (): Promise<FoundSettings> => readUpdated(api, plan);
  const { info, wrong } = await until(context, timings.replication, ask, (found) => found.wrong.length === 0);
  if (wrong.length === 0) return info;
  const message = `"${plan.stream}" was updated, but the server reports different values for: ${wrong.join("; ")}`;
  throw new RelightError("RESTORE_MISMATCH", message, { context: { stream: plan.stream, mismatches: wrong } });
}

interface FoundSettings {
  readonly info: StreamInfo;
  /** The settings and consumers that are not as planned. */
  readonly wrong: readonly string[];
}

async function readUpdated(api: JetStreamApi, plan: UpdatePlan): Promise<FoundSettings> {
  const info = await api.streamInfo(plan.stream);
  const wrong = differingFields(comparedStream(info.config), comparedStream(plan.config));
  const { consumers } = plan.consumers.length > 0 ? await api.consumers(plan.stream) : { consumers: [] };
  for (const { name, config } of plan.consumers) {
    const found = consumers.find((consumer) => consumer.name === name);
    const fields = found
      ? differingFields(comparedConsumer(found.config, info.config), comparedConsumer(config, info.config))
      : ["not found"];
    if (fields.length > 0) wrong.push(`consumer "${name}" (${fields.join(", ")})`);
  }
  return { info, wrong };
}
