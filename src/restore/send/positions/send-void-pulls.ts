import { createInbox } from "@nats-io/nats-core";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { inParallel } from "../../../system/in-parallel.ts";

const concurrency = 16;

/** Each pull adds its reply subject to the log, so these add at least 90 kB. The snapshot threshold is 64 KiB. */
const rounds = 20;
export const pullsPerRound = 9;
const padding = "x".repeat(500);

/** No message fits into one byte, and the request expires after a nanosecond. */
const voidPull = JSON.stringify({ batch: 1, max_bytes: 1, expires: 1 });

/**
 * Makes each replica of the pull consumers take a Raft snapshot, whatever their ack policy. A leader replicates the reply
 * subject of each pull that it queues, even if it delivers nothing. Returns the consumers that queued all pulls. Never
 * throws. Source: nats-server `server/consumer.go` (`addClusterPendingRequest`, `nextWaiting`).
 */
export async function sendVoidPulls(
  api: JetStreamApi,
  stream: string,
  names: readonly string[],
  shouldStop: () => boolean = () => false,
): Promise<Set<string>> {
  const queued = new Set<string>();
  let hasFailed = false;
  await inParallel(names, concurrency, async (name) => {
    if (hasFailed || shouldStop()) return;
    try {
      if (await sendRounds(api, `${api.prefix}.CONSUMER.MSG.NEXT.${stream}.${name}`)) queued.add(name);
    } catch {
      hasFailed = true;
    }
  });
  return queued;
}

async function sendRounds({ connection, inboxPrefix, timeoutMs }: JetStreamApi, subject: string): Promise<boolean> {
  const wasQueued = async (): Promise<boolean> => {
    const reply = `${createInbox(inboxPrefix)}${padding}`;
    const { headers } = await connection.request(subject, voidPull, { timeout: timeoutMs, noMux: true, reply });
    // Other statuses, such as "Exceeded MaxWaiting", reject the pull before it enters the log.
    return /^(?:Request Timeout|Message Size Exceeds MaxBytes)$/.test(headers?.description ?? "");
  };
  // The first is a probe, so a user without the permission causes one violation.
  if (!(await wasQueued())) return false;
  for (let round = 0; round < rounds; round++) {
    const answers = await Promise.all(Array.from({ length: pullsPerRound }, wasQueued));
    if (!answers.every(Boolean)) return false;
  }
  return true;
}
