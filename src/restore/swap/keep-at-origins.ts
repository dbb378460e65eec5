import { createHash } from "node:crypto";
import { asRelightError, ignoring, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { keeperDescription } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { dayMs, spanText } from "../../time/duration.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import type { Findings } from "../plan/fault.ts";

/**
 * An interest stream discards messages that no consumer needs, and deleting a copy (a mirror or a sourcing stream)
 * deletes its consumer. A temporary keeper consumer retains the messages meanwhile. Its name is deterministic, so that
 * a resumed run finds it.
 */
const keeperOf = (copy: string): string =>
  `relight_keeps_${createHash("sha256").update(copy).digest("hex").slice(0, 12)}`;

/** If nobody finishes a killed swap, the origin must not grow for ever. */
export const keptMs = 7 * dayMs;
const keptNs = keptMs * 1_000_000;

async function interestOrigins(api: JetStreamApi, copy: StreamConfig): Promise<StreamInfo[]> {
  const names = new Set(configuredOrigins(withoutAside(copy)).flatMap(({ name, external }) => (external ? [] : name)));
  const origins = await Promise.all([...names].map((name) => api.findStream(name).catch(ignoring("STREAM_OFFLINE"))));
  return origins.flatMap((info) => (info?.config.retention === "interest" ? info : []));
}

/** Creates the consumer that keeps the messages of `origin`. Returns for how long, in ms. Throws what the API throws. */
async function createKeeper(api: JetStreamApi, origin: StreamConfig, keeper: Keeper): Promise<number> {
  const { name, description } = keeper;
  const thresholdNs = Math.min(keeper.lastsNs, origin.consumer_limits?.inactive_threshold || keeper.lastsNs);
  const config = { durable_name: name, description, ack_policy: "explicit", inactive_threshold: thresholdNs };
  await api.request(`CONSUMER.CREATE.${origin.name}.${name}`, { stream_name: origin.name, config });
  return thresholdNs / 1e6;
}

interface Keeper {
  readonly name: string;
  readonly description: string;
  readonly lastsNs: number;
}

/** Call it before the copy stops copying. Throws RESTORE_REFUSED, and what the API throws. */
export async function keepAtOrigins(api: JetStreamApi, copy: StreamConfig): Promise<void> {
  const description = `relight: keeps messages for ${copy.name} during its swap`;
  for (const { config: origin } of await interestOrigins(api, copy)) {
    await createKeeper(api, origin, { name: keeperOf(copy.name), description, lastsNs: keptNs }).catch(
      (error: unknown) => {
        const text = `interest stream "${origin.name}" would discard messages while "${copy.name}" is being rebuilt`;
        throw new RelightError(
          "RESTORE_REFUSED",
          `${text}. Failed to create a consumer to retain them: ${asRelightError(error).message}`,
          {
            context: { stream: copy.name },
            hint: "Allow this user to create one more consumer on the origin stream.",
          },
        );
      },
    );
  }
}

/** A copy looks for its origin again within 2 minutes. */
const returnNs = 180e9;

/**
 * For the swap of an interest stream itself, whose copies lose their consumers. Call it before the stream is opened. The
 * server removes this consumer by itself. Returns what people should know. Never throws.
 */
export async function keepForCopies(api: JetStreamApi, origin: StreamConfig): Promise<Partial<Findings>> {
  if (origin.retention !== "interest") return {};
  const listed = await api.streams().catch(ignoring());
  const copies = listed?.streams.filter(({ config }) =>
    configuredOrigins(config).some(({ name }) => name === origin.name),
  );
  if (copies?.length === 0) return {};
  const names = copies ? shortNameList(copies.map(({ config }) => `"${config.name}"`)) : "downstream streams";
  const keeper = { name: keeperOf(origin.name), description: keeperDescription, lastsNs: returnNs };
  const hint = "Check the downstream streams for missing messages.";
  return await createKeeper(api, origin, keeper).then(
    (lastsMs) => ({
      notes: [`messages are retained for ${spanText(lastsMs)} so that ${names} can resume replication`],
    }),
    (error: unknown) => ({
      faults: [
        {
          text: `${names} may miss messages: failed to create a temporary consumer: ${asRelightError(error).message}`,
          hint,
        },
      ],
    }),
  );
}

/** Removes the consumers once the copy has caught up. Returns a note for each that stays. Never throws. */
export async function releaseOrigins(context: Context, api: JetStreamApi, copy: StreamConfig): Promise<string[]> {
  const notes: string[] = [];
  const name = keeperOf(copy.name);
  for (const { config: origin } of await interestOrigins(api, copy).catch(() => [])) {
    const requestSucceeds = (verb: string): Promise<boolean> =>
      api.request(`CONSUMER.${verb}.${origin.name}.${name}`).then(
        () => true,
        () => false,
      );
    const hasCaughtUp = async (): Promise<boolean> => {
      const info = await api.findStream(copy.name).catch(() => undefined);
      const links = [info?.mirror ?? [], info?.sources ?? []].flat() as { name: string; lag: number; active: number }[];
      const originLinks = links.filter((link) => link.name === origin.name);
      return (
        originLinks.length > 0 && originLinks.every(({ lag, active }) => lag === 0 && active >= 0 && active < freshNs)
      );
    };
    if (!(await requestSucceeds("INFO"))) continue;
    const isCaughtUp = await until(context, timings.reachOrigin, hasCaughtUp).catch(() => false);
    if (isCaughtUp && (await requestSucceeds("DELETE"))) continue;
    const remove = shellCommand`nats consumer rm ${origin.name} ${name} --force`;
    notes.push(
      `"${origin.name}" is still retaining messages for "${copy.name}". After "${copy.name}" catches up, run: ${remove}`,
    );
  }
  return notes;
}

/** A link that works has a heartbeat every second. */
const freshNs = 2_000_000_000;

/** A warning for each origin that this account cannot look at. Pure. */
export const foreignOriginWarnings = (copy: StreamConfig): string[] =>
  configuredOrigins(copy).flatMap(({ name, external }) =>
    external
      ? `if "${name}" is an interest stream${copy.mirror ? " or a work queue" : ""}, it discards messages published during the rebuild unless it has another consumer`
      : [],
  );
