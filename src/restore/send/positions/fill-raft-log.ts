import { ignoring } from "../../../errors.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import { inParallel } from "../../../system/in-parallel.ts";

const concurrency = 16;

/**
 * The acks of each round. The first is a probe, so a user without the permission causes few violations. The others add
 * 16 bytes each to the log, 83 kB in all. That exceeds 64 KiB even on 2.10, whose estimate leaves out one log entry.
 */
const rounds = [1, 1_300, 1_300, 1_300, 1_300];

/**
 * Acknowledges stream sequence 0, which no message has. The long consumer sequence only makes the log entry larger.
 * Servers that deliver with the longer v2 subject listen on this one too.
 */
const emptyAckSubject = (stream: string, consumer: string): string =>
  `$JS.ACK.${stream}.${consumer}.1.0.999999999999999999.0.0`;

/**
 * Makes each replica of the consumers take a Raft snapshot, by filling their logs with empty acks. No API requests a
 * snapshot. Returns the consumers whose acks were all answered, and stops at the first failure. Never throws.
 *
 * With ack policy "explicit", the leader replicates an ack even if its message is not pending. Applying it changes no
 * position or delivery count, removes no message and emits no sample. Source: nats-server `server/consumer.go`
 * (`processAckMsg`), `server/stream.go` (`ackMsg`), `server/jetstream_cluster.go` (`monitorConsumer`).
 */
export async function fillRaftLogs(
  api: JetStreamApi,
  stream: string,
  names: readonly string[],
  shouldStop: () => boolean = () => false,
): Promise<Set<string>> {
  const answered = new Set<string>();
  // If a leader is older than this version suggests, the probe is harmless and times out.
  if (names.length === 0 || !versionRules(api.hostVersion).answersEmptyAcks) return answered;
  if (await mayStoreAcks(api, stream)) return answered;
  let hasFailed = false;
  await inParallel(names, concurrency, async (name) => {
    if (hasFailed || shouldStop()) return;
    try {
      await sendRounds(api, emptyAckSubject(stream, name));
      answered.add(name);
    } catch {
      hasFailed = true;
    }
  });
  return answered;
}

/** The leader answers the last ack of a round once it has processed the others, which gives backpressure. */
async function sendRounds({ connection, timeoutMs }: JetStreamApi, subject: string): Promise<void> {
  for (const acks of rounds) {
    for (let sent = 1; sent < acks; sent++) connection.publish(subject);
    await connection.request(subject, "", { timeout: timeoutMs });
  }
}

/** A stream on a subject such as `>` would store the acks, and its limits could then evict real messages. */
async function mayStoreAcks(api: JetStreamApi, stream: string): Promise<boolean> {
  const filter = { subject: emptyAckSubject(stream, "*") };
  const listing = await api.request<{ readonly total: number }>("STREAM.LIST", filter).catch(ignoring());
  return listing?.total !== 0;
}
