import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { requestError } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { captureHeaders, planCapture } from "../../jetstream/capture/capture-stream.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { wouldDesyncQueue } from "../../jetstream/request-snapshot.ts";
import { mayListDeleted } from "../../jetstream/stream-with-deleted.ts";
import { hasSnapshots } from "../../jetstream/version-rules.ts";
import { inParallel } from "../../system/in-parallel.ts";

/** How many requests go to the server in parallel. */
const concurrency = 8;

/**
 * Checks that the user may publish to every subject that a backup of these streams needs. It sends empty requests,
 * which the API rejects without effect. Throws PERMISSION_DENIED, and what {@link readingRoutes} throws.
 */
export async function checkPermissions(api: JetStreamApi, streams: readonly StreamInfo[]): Promise<void> {
  const denied = new Map<string, string[]>();
  await inParallel(streams, concurrency, async (info) => {
    const { name: stream } = info.config;
    for (const needed of await neededSubjects(api, info)) {
      if (await mayPublish(api, needed.replace("*", stream).replace(">", "check"))) continue;
      denied.set(needed, [...(denied.get(needed) ?? []), stream]);
    }
  });
  const missing = [...denied].map(([needed, [first = "*", ...others]]) =>
    others.length > 0 ? needed : needed.replace("*", first),
  );
  if (missing.length === 0) return;
  throw new RelightError(
    "PERMISSION_DENIED",
    `the user lacks permission to publish to ${missing.map((one) => `"${one}"`).join(", ")}`,
    {
      context: { permissions: missing },
      hint: "Grant the user publish permission for these subjects.",
    },
  );
}

/** "*" stands for the stream. */
async function neededSubjects(api: JetStreamApi, info: StreamInfo): Promise<readonly string[]> {
  const { prefix } = api;
  const subjects = {
    consumer: [`${prefix}.CONSUMER.CREATE.*`, "$JS.FC.*.>"],
    "message-get": [`${prefix}.STREAM.MSG.GET.*`],
    snapshot: [`${prefix}.STREAM.SNAPSHOT.*`, "$JS.SNAPSHOT.ACK.*.>"],
  };
  const reading = (await readingRoutes(api, info)).flatMap((route) => subjects[route]);
  return [`${prefix}.STREAM.INFO.*`, `${prefix}.CONSUMER.LIST.*`, ...reading];
}

async function mayPublish({ connection, timeoutMs }: JetStreamApi, subject: string): Promise<boolean> {
  try {
    await connection.request(subject, "", { timeout: timeoutMs });
  } catch (thrown) {
    const error = requestError(subject, thrown, connection.isClosed());
    if (isRelightError(error, "PERMISSION_DENIED")) return false;
    // Nobody answers the subjects that belong to a transfer.
    if (!isRelightError(error, "JETSTREAM_UNAVAILABLE")) throw error;
  }
  return true;
}

type ReadingRoute = "consumer" | "message-get" | "snapshot";

/**
 * Finds out how a backup into a repository would read a stream now. Throws SNAPSHOT_UNSUPPORTED if it could not, and
 * what `captureStream` throws.
 */
export async function readingRoutes(api: JetStreamApi, info: StreamInfo): Promise<readonly ReadingRoute[]> {
  const snapshot = hasSnapshots(api.hostVersion, info.config) ? (["snapshot"] as const) : [];
  try {
    const { methods } = await planCapture(api, info, { inboxPrefix: api.inboxPrefix });
    if (!methods.includes("consumer") || !(await acceptsConsumer(api, info))) return ["message-get", ...snapshot];
    return (await mayListDeleted(api, info)) ? ["consumer"] : ["consumer", ...snapshot];
  } catch (error) {
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED") && (await canUseSnapshot(api, info))) return snapshot;
    // The missing permission is reported together with the others.
    if (isRelightError(error, "PERMISSION_DENIED")) return ["consumer"];
    throw error;
  }
}

/** Whether a backup can fall back to a snapshot if it cannot read the messages one by one. Never throws. */
export const canUseSnapshot = async (api: JetStreamApi, info: StreamInfo): Promise<boolean> =>
  hasSnapshots(api.hostVersion, info.config) && !(await wouldDesyncQueue(api, info));

/** Only the server knows all limits. So this creates the backup's consumer, behind the last message. */
async function acceptsConsumer(api: JetStreamApi, info: StreamInfo): Promise<boolean> {
  const through = info.state.last_seq + 1;
  const behind = { ...info, state: { ...info.state, first_seq: through, messages: 1 } };
  const sink = { take: () => {}, room: () => Promise.resolve() };
  const capture = captureHeaders(api, behind, { sink, through, inboxPrefix: api.inboxPrefix });
  return (await capture.then(() => true, ignoring("SNAPSHOT_UNSUPPORTED"))) ?? false;
}
