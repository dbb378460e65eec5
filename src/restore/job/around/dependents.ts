import { ignoring, isRelightError } from "../../../errors.ts";
import type { AccountInfo, ConsumerInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Context } from "../../../system/context.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import { type Findings, joinFindings } from "../../plan/fault.ts";
import type { LiveCopy } from "../../plan/live-copies.ts";
import { type Reach, receivingStreams, republishingInto, staleReadFaults } from "../../plan/receiving-streams.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import { originNames } from "../../plan/schedule.ts";
import { isListening, isReader } from "../../plan/workers-in-use.ts";
import { checkAccount, checkAppended, checkCapacity, checkRemoved, type Room, readCapacity } from "./check-capacity.ts";
import { type CopyPatience, checkCopies, checkOvertaken } from "./check-copies.ts";
import { type Blocked, checkSender } from "./check-sender.ts";

/** The state of everything that depends on a live stream. It is recorded before a restore, and compared afterwards. */
export interface Dependents {
  /** The capacity of the stream itself. */
  readonly own: Room;
  /** Undefined if it cannot be read. */
  readonly account: AccountInfo | undefined;
  /** Undefined if they cannot be listed. */
  readonly consumers: readonly ConsumerInfo[] | undefined;
  /** The streams that mirror or source it. Undefined if the streams cannot be listed. */
  readonly copies: readonly StreamInfo[] | undefined;
  /** The streams that republish into it. */
  readonly senders: readonly StreamInfo[];
  /** The capacity of every downstream stream, which receives its messages by mirror, source or republish. */
  readonly rooms: readonly Room[];
}

/** A stream after a restore has changed it. */
interface Changed {
  readonly plan: RestorePlan;
  readonly blocked?: Blocked | undefined;
  /** Empty if the swap has kept all plain publishes, which include those of `republish`. */
  readonly missedPublishes?: readonly unknown[] | undefined;
  readonly info: StreamInfo;
  /** For an append: what each downstream stream receives, by name. */
  readonly reach?: Reach | undefined;
  /** Its mirrors and sourcing streams in other accounts and domains. */
  readonly externalCopies?: readonly LiveCopy[] | undefined;
  /** The remaining time to wait for copies, shared by all streams of the job. */
  readonly patience: CopyPatience;
}

/** `streams`: the account's streams that are not part of the restore. Read-only, and never throws. */
export async function recordDependents(
  api: JetStreamApi,
  stream: StreamInfo,
  streams: readonly StreamInfo[] | undefined,
): Promise<Dependents> {
  const { config, state } = stream;
  const none = { consumers: [] };
  // The swap of its origin may have deleted a copy since the listing. The read-back checks the consumers of that one.
  const unlessDeleted = (error: unknown) => (isRelightError(error, "STREAM_NOT_FOUND") ? none : ignoring()(error));
  const listed = state.consumer_count > 0 ? await api.consumers(config.name).catch(unlessDeleted) : none;
  return {
    own: await readCapacity(api, stream),
    account: await api.accountInfo().catch(ignoring()),
    consumers: listed?.consumers.filter(isReader),
    copies: streams?.filter((other) => originNames(other.config).includes(config.name) && !other.config.sealed),
    senders: republishingInto(stream, streams ?? []),
    rooms: await Array.fromAsync(receivingStreams(config, streams ?? []), (other) => readCapacity(api, other)),
  };
}

/**
 * Checks the side effects of a restore: every consumer still exists, every copy makes progress, and the streams still
 * accept messages. It publishes nothing, and never throws.
 */
export async function checkDependents(
  context: Context,
  api: JetStreamApi,
  before: Dependents,
  changed: Changed,
): Promise<Findings> {
  const { plan, info, blocked, patience, externalCopies = [] } = changed;
  const { copies = [] } = before;
  const capacity = await readCapacity(api, info);
  const findings = [await checkConsumers(api, before, plan)];

  if (wasDeleted(plan) && changed.missedPublishes?.length !== 0) {
    const senderChecks = before.senders.map(({ config, state }) =>
      checkSender(context, api, { config, after: state.last_seq }, { restored: plan.config, blocked }),
    );
    findings.push(...(await Promise.all(senderChecks)));
  }
  if (plan.merge?.way === "append") findings.push(checkAppended(before.own, capacity));
  findings.push(checkCapacity(before.own, capacity));

  if (!before.copies)
    findings.push({ notes: ["cannot check whether other streams copy from this stream: failed to list streams"] });
  findings.push(await checkCopies(context, api, info, [...copies.map(asLocalCopy), ...externalCopies], patience));
  if (plan.action === "replace")
    findings.push({ faults: staleReadFaults(plan.stream, copies, plan.expected.lastSequence) });
  if (plan.keys) findings.push(checkOvertaken(before.own.info, info, copies));

  findings.push(checkAccount(before.account, await api.accountInfo().catch(ignoring()), info));
  return joinFindings([...findings, ...(await checkDownstream(context, api, before.rooms, changed))]);
}

/** Messages that a restore publishes also reach downstream streams, where they can fill a limit or evict others. */
async function checkDownstream(
  context: Context,
  api: JetStreamApi,
  downstream: readonly Room[],
  { plan, reach, patience }: Changed,
): Promise<readonly Partial<Findings>[]> {
  const areKeys = plan.keys !== undefined;
  const hasPublished = areKeys || plan.merge?.way === "append";
  const affected = downstream.filter(({ info }) => reach?.get(info.config.name)?.messages !== 0);
  const awaitCopies = async (before: Room): Promise<Partial<Findings>> => {
    const { name } = before.info.config;
    const copies = downstream.map(({ info }) => info).filter(({ config }) => originNames(config).includes(name));
    if (copies.length === 0) return {};
    const live = await api.findStream(name).catch(ignoring());
    return live ? await checkCopies(context, api, live, copies.map(asLocalCopy), { ...patience }) : {};
  };
  const checkLimits = async (before: Room): Promise<Partial<Findings>> => {
    const { name } = before.info.config;
    const live = await api.findStream(name).catch(ignoring());
    if (!live) return { notes: [`cannot check whether "${name}" accepts new messages`] };
    const after = await readCapacity(api, live);
    const evictions = hasPublished ? checkRemoved(before, after, { areKeys, ...reach?.get(name) }) : {};
    return joinFindings([checkCapacity(before, after), evictions]);
  };
  // A copy that still lags has evicted nothing yet, so the limits are read only after the wait.
  const copyFindings = hasPublished ? await Promise.all(affected.map(awaitCopies)) : [];
  return [...(await Promise.all(affected.map(checkLimits))), ...copyFindings];
}

const asLocalCopy = (info: StreamInfo): Pick<LiveCopy, "info"> => ({ info });

const wasDeleted = ({ action, merge }: RestorePlan): boolean => action === "replace" || merge?.way === "swap";

async function checkConsumers(api: JetStreamApi, before: Dependents, plan: RestorePlan): Promise<Partial<Findings>> {
  if (before.consumers?.length === 0) return {};
  const after = await api.consumers(plan.stream).catch(ignoring());
  if (!before.consumers || !after) return { notes: ["cannot check for missing consumers: failed to list consumers"] };
  const existingNames = new Set([...after.consumers.map(({ name }) => name), ...after.missing]);
  // An idle consumer that can expire may disappear at any time, regardless of the restore.
  const shouldSurvive = (consumer: ConsumerInfo): boolean => {
    const neverExpires = consumer.config.durable_name !== undefined && !consumer.config.inactive_threshold;
    return neverExpires || (wasDeleted(plan) && isListening(consumer));
  };
  const gone = before.consumers.filter((consumer) => !existingNames.has(consumer.name) && shouldSurvive(consumer));
  const {
    planned = [],
    lost = [],
    ephemeral = [],
  } = Object.groupBy(gone, ({ name, config }) => {
    if (plan.action === "replace" && !plan.expected.consumers.includes(name)) return "planned";
    return config.durable_name ? "lost" : "ephemeral";
  });
  const unresponsive = after.missing.map((name) => ({ name }));
  const faults = lost.map(({ name }) => ({
    text: `consumer "${name}" no longer exists`,
    hint: "Restart the consumer's application, or recreate the consumer. Its last position is in the safety backup.",
  }));
  const notes: string[] = [];
  if (planned.length > 0) notes.push(`deleted ${formatConsumerNames(planned)} with the old stream (not in the backup)`);
  if (ephemeral.length > 0)
    notes.push(
      `ephemeral ${formatConsumerNames(ephemeral)} disappeared. Restart any client that did not unsubscribe intentionally`,
    );
  if (unresponsive.length > 0) notes.push(`${formatConsumerNames(unresponsive)} did not respond yet (state unknown)`);
  return { faults, notes };
}
