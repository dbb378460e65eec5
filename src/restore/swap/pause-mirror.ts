import { asRelightError, ignoring, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { keptMs } from "./keep-at-origins.ts";

/** A queue that has had no message for so long counts as idle. */
const idleMs = 60_000;

async function queueOf(api: JetStreamApi, { mirror }: StreamConfig): Promise<StreamInfo | undefined> {
  const info =
    mirror && !mirror.external ? await api.findStream(mirror.name).catch(ignoring("STREAM_OFFLINE")) : undefined;
  return info?.config.retention === "workqueue" ? info : undefined;
}

/** The consumer through which a mirror reads its origin. Servers before 2.14 list none. */
async function feederOf(api: JetStreamApi, origin: string, copy: StreamConfig): Promise<ConsumerInfo | undefined> {
  const { consumer } = copy.mirror as { readonly consumer?: { readonly name?: string } };
  return (await api.consumers(origin)).consumers.find(({ name, config }) => {
    const metadata = (config.metadata ?? {}) as Readonly<Record<string, string>>;
    return name === consumer?.name || metadata["_nats.mirror.stream"] === copy.name;
  });
}

/**
 * A mirror cannot be blocked, and a work queue drops what its mirror has taken. So what came between the safety backup
 * and the deletion would be nowhere. This pauses the mirror's consumer, and waits until the mirror has all that it was
 * sent. Throws RESTORE_REFUSED if that fails while the queue is in use, and CANCELLED.
 */
export async function pauseMirrorOfQueue(context: Context, api: JetStreamApi, copy: StreamConfig): Promise<void> {
  const origin = await queueOf(api, copy);
  if (!origin) return;
  const { name } = origin.config;
  const now = Date.parse(String(origin.ts)) || clockOf(context).now();
  const pause = async (): Promise<string | undefined> => {
    const feeder = await feederOf(api, name, copy);
    if (!feeder) return "the mirror has no consumer that can be paused";
    const pause_until = new Date(now + keptMs).toISOString();
    await api.request(`CONSUMER.PAUSE.${name}.${feeder.name}`, { pause_until });
    const hasAll = async (): Promise<boolean> => {
      const sent = await api.request<ConsumerInfo>(`CONSUMER.INFO.${name}.${feeder.name}`);
      const { state } = await api.streamInfo(copy.name);
      return sent.paused === true && (sent.num_ack_pending === 0 || state.last_seq >= sent.delivered.stream_seq);
    };
    return (await until(context, timings.assignment, hasAll)) ? undefined : "the mirror did not pause in time";
  };
  const why = await pause().catch((error: unknown) => {
    if (context.signal?.aborted) throw error;
    return asRelightError(error).message;
  });
  if (why === undefined || now - Date.parse(origin.state.last_ts) > idleMs) return;
  const text = `messages that "${copy.name}" mirrors from work queue "${name}" would be lost while the mirror is rebuilt. Cause: ${why}`;
  throw new RelightError("RESTORE_REFUSED", text, {
    context: { stream: copy.name },
    hint: `Stop publishing to "${name}", wait a minute, then retry.`,
  });
}

/** A server deletes the paused consumer with its mirror, but a swap may end before that. Returns notes. Never throws. */
export async function resumeMirrorOfQueue(api: JetStreamApi, copy: StreamConfig): Promise<string[]> {
  const name = (await queueOf(api, copy).catch(() => undefined))?.config.name;
  const feeder = name === undefined ? undefined : await feederOf(api, name, copy).catch(() => undefined);
  if (name === undefined || feeder?.paused !== true) return [];
  const resume = shellCommand`nats consumer resume ${name} ${feeder.name} --force`;
  return await api.request(`CONSUMER.PAUSE.${name}.${feeder.name}`, {}).then(
    () => [],
    () => [`mirror "${copy.name}" is still paused. To resume it: ${resume}`],
  );
}
