import { ignoring } from "../../../errors.ts";
import type { AccountInfo, ConsumerInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Context } from "../../../system/context.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import { type Findings, joinFindings } from "../../plan/fault.ts";
import { type Reach, receivingStreams, republishingInto, staleReadFaults } from "../../plan/receiving-streams.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import { originNames } from "../../plan/schedule.ts";
import { isListening, isReader } from "../../plan/workers-in-use.ts";
import { checkAccount, checkAppended, checkCapacity, checkRemoved, type Room, readCapacity } from "./check-capacity.ts";
import { type CopyPatience, checkCopies, checkOvertaken } from "./check-copies.ts";
import { type Blocked, checkSender } from "./check-sender.ts";

/** What depends on a live stream, before a restore changes it. */
export interface Dependents {
  readonly own: Room;
  /** Undefined if it cannot be read. */
  readonly account: AccountInfo | undefined;
  /** Undefined if they cannot be listed. */
  readonly consumers: readonly ConsumerInfo[] | undefined;
  /** Undefined if the streams cannot be listed. */
  readonly copies: readonly StreamInfo[] | undefined;
  /** The streams whose `republish` it stores. */
  readonly senders: readonly StreamInfo[];
  /** Of its copies, of the streams that store what it republishes, and of those that get its messages through them. */
  readonly rooms: readonly Room[];
}

/** A stream after a restore has changed it. */
interface Changed {
  readonly plan: RestorePlan;
  readonly blocked?: Blocked | undefined;
  readonly info: StreamInfo;
  /** Set for an append. */
  readonly reach?: Reach | undefined;
  readonly patience: CopyPatience;
}

/** `streams`: those of the account that the restore leaves alone. It changes nothing, and never throws. */
export async function recordDependents(
  api: JetStreamApi,
  stream: StreamInfo,
  streams: readonly StreamInfo[] | undefined,
): Promise<Dependents> {
  const { config, state } = stream;
  const listed = state.consumer_count > 0 ? await api.consumers(config.name).catch(ignoring()) : { consumers: [] };
  return {
    own: await readCapacity(api, stream),
    account: await api.accountInfo().catch(ignoring()),
    consumers: listed?.consumers.filter(isReader),
    copies: streams?.filter((one) => originNames(one.config).includes(config.name) && !one.config.sealed),
    senders: republishingInto(stream, streams ?? []),
    rooms: await Array.fromAsync(receivingStreams(config, streams ?? []), (one) => readCapacity(api, one)),
  };
}

/**
 * Asks the server what has become of a changed stream's surroundings: is each consumer there, is each copy moving, and can
 * the stream take a message? It publishes nothing, and never throws.
 */
export async function checkDependents(
  context: Context,
  api: JetStreamApi,
  before: Dependents,
  { plan, info, blocked, reach, patience }: Changed,
): Promise<Findings> {
  const roomOf = async (other: Room): Promise<Partial<Findings>> => {
    const { name } = other.info.config;
    const found = await api.findStream(name).catch(ignoring());
    if (!found) return { notes: [`cannot check whether "${name}" accepts new messages`] };
    const now = await readCapacity(api, found);
    const areKeys = plan.keys !== undefined;
    const hasPublished = areKeys || plan.merge?.way === "append";
    if (!hasPublished) return checkCapacity(other, now);
    const further = before.rooms.map((one) => one.info).filter(({ config }) => originNames(config).includes(name));
    const ofCopies = await checkCopies(context, api, found, further, { ...patience });
    return joinFindings([
      checkCapacity(other, now),
      checkRemoved(other, now, { areKeys, ...reach?.get(name) }),
      ofCopies,
    ]);
  };
  const { copies = [] } = before;
  const own = await readCapacity(api, info);
  return joinFindings([
    await checkConsumers(api, before, plan),
    ...(wasDeleted(plan)
      ? await Promise.all(
          before.senders.map(({ config, state }) =>
            checkSender(context, api, { config, after: state.last_seq }, { restored: plan.config, blocked }),
          ),
        )
      : []),
    plan.merge?.way === "append" ? checkAppended(before.own, own) : {},
    checkCapacity(before.own, own),
    before.copies
      ? {}
      : { notes: ["cannot check whether other streams copy from this stream: failed to list streams"] },
    await checkCopies(context, api, info, copies, patience),
    plan.action === "replace" ? { faults: staleReadFaults(plan.stream, copies, plan.expected.lastSequence) } : {},
    plan.keys ? checkOvertaken(before.own.info, info, copies) : {},
    checkAccount(before.account, await api.accountInfo().catch(ignoring()), info),
    ...(await Promise.all(before.rooms.filter((one) => reach?.get(one.info.config.name)?.messages !== 0).map(roomOf))),
  ]);
}

const wasDeleted = ({ action, merge }: RestorePlan): boolean => action === "replace" || merge?.way === "swap";

async function checkConsumers(api: JetStreamApi, before: Dependents, plan: RestorePlan): Promise<Partial<Findings>> {
  if (before.consumers?.length === 0) return {};
  const now = await api.consumers(plan.stream).catch(ignoring());
  if (!before.consumers || !now) return { notes: ["cannot check for missing consumers: failed to list consumers"] };
  const there = new Set([...now.consumers.map(({ name }) => name), ...now.missing]);
  // A consumer that nobody uses may expire at any time.
  const hadToStay = (one: ConsumerInfo): boolean =>
    (one.config.durable_name !== undefined && !one.config.inactive_threshold) || (wasDeleted(plan) && isListening(one));
  const gone = before.consumers.filter((one) => !there.has(one.name) && hadToStay(one));
  const {
    planned = [],
    lost = [],
    ephemeral = [],
  } = Object.groupBy(gone, ({ name, config }) => {
    if (plan.action === "replace" && !plan.expected.consumers.includes(name)) return "planned";
    return config.durable_name ? "lost" : "ephemeral";
  });
  const silent = now.missing.map((name) => ({ name }));
  return {
    faults: lost.map(({ name }) => ({
      text: `consumer "${name}" no longer exists`,
      hint: "Restart the consumer's application, or recreate the consumer. Its last position is in the safety backup.",
    })),
    notes: [
      ...(planned.length > 0
        ? [`deleted ${formatConsumerNames(planned)} with the old stream (not in the backup)`]
        : []),
      ...(ephemeral.length > 0
        ? [
            `ephemeral ${formatConsumerNames(ephemeral)} disappeared. Restart any client that did not unsubscribe intentionally`,
          ]
        : []),
      ...(silent.length > 0 ? [`${formatConsumerNames(silent)} did not respond yet (state unknown)`] : []),
    ],
  };
}
