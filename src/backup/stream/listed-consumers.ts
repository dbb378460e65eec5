import { isRelightError } from "../../errors.ts";
import type { ArchiveReport } from "../../formats/archive/archive-report.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { nameList } from "../../text/text.ts";

interface ConsumersWanted {
  readonly stream: string;
  /** Default true. */
  readonly consumers?: boolean | undefined;
  /** Continue if consumers cannot be listed. */
  readonly unlistedConsumers?: boolean | undefined;
}

export interface ListedConsumers {
  readonly consumers: readonly ConsumerInfo[];
  readonly missing: readonly string[];
  /** Why they do not answer, if that is known. */
  readonly offline?: Readonly<Record<string, string>>;
  /** Consumers could not be listed. */
  readonly unlisted?: boolean;
}

const none: ListedConsumers = { consumers: [], missing: [] };

/**
 * Lists the stream's consumers, without those of Relight itself. Their own leaders can know more than the archive has.
 */
export async function listedConsumers(
  { api }: { readonly api: Pick<JetStreamApi, "consumers"> },
  { stream, consumers, unlistedConsumers }: ConsumersWanted,
): Promise<ListedConsumers> {
  if (consumers === false) return none;
  try {
    const listed = await api.consumers(stream);
    return { ...listed, consumers: listed.consumers.filter(({ config }) => !isOwnConsumer(config)) };
  } catch (error) {
    if (unlistedConsumers && isRelightError(error, "STREAM_OFFLINE")) return { ...none, unlisted: true };
    throw error;
  }
}

/** Sentences about consumers that do not answer, so that they are not in the backup. */
export function missingConsumers({ missing, offline = {} }: Omit<ListedConsumers, "consumers">): string[] {
  const reasons = new Set(missing.map((name) => offline[name]));
  return [...reasons].map((reason) => {
    const names = missing.filter((name) => offline[name] === reason).map((name) => `"${name}"`);
    const who = names.length === 1 ? "consumer" : "consumers";
    const was = names.length === 1 ? "was" : "were";
    const why = reason === undefined ? "" : `: ${reason}`;
    return `${who} ${nameList(names)} did not respond and ${was} not backed up${why}`;
  });
}

/**
 * After an error: whether the next attempt must insert the listed consumers into the archive itself. Undefined: the
 * error has another cause. A 2.15 cluster cannot make a snapshot with consumers while one of them does not answer.
 */
export function mustInsertConsumers(error: unknown): boolean | undefined {
  if (isRelightError(error, "SNAPSHOT_FAILED") && /failed to get consumer state/.test(error.message)) return true;
  // The leader has an older version, as during an upgrade.
  return isRelightError(error, "SNAPSHOT_UNSUPPORTED") && error.context.format === "v1" ? false : undefined;
}

/**
 * Whether a v2 archive has no consumer, although the stream has durable ones. A 2.15 cluster takes them from the
 * leader's copy of the stream's assignment, which can be from before the first consumer.
 */
export const lacksConsumers = (report: ArchiveReport, listed: ListedConsumers): boolean =>
  report.format === "v2" && report.consumers.length === 0 && listed.consumers.some(({ config }) => config.durable_name);
