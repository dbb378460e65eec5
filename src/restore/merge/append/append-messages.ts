import { isDeepStrictEqual } from "node:util";
import { asRelightError, isRelightError, RelightError } from "../../../errors.ts";
import { consumerFacts } from "../../../formats/directory/archive-facts.ts";
import { type Message, messagesOf } from "../../../formats/message-batches.ts";
import type { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { gotNoAnswer } from "../../../jetstream/api-error.ts";
import type { AccountInfo, StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { withoutHold } from "../../../jetstream/held-consumer.ts";
import { hasCapacityLimits, removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { maxPayloadOf } from "../../../jetstream/link-limit.ts";
import type { Session } from "../../../jetstream/session.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Appended, joinAppended } from "../../../repository/restores/appended.ts";
import { findTwins } from "../../../source/merge/find-twins.ts";
import { type History, readOnly } from "../../../source/merge/history.ts";
import { type Context, clockOf, type EventContext, throwIfCancelled } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { countText } from "../../../text/text.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import type { Fault, Findings } from "../../plan/fault.ts";
import type { StreamRestoreEvent } from "../../plan/restore-plan.ts";
import { recreatedConsumer } from "../../send/publish/recreate-consumers.ts";
import { fetchLeaderInfo } from "../../swap/leader-info.ts";
import { againHint, outdatedSwapError, withOutcome } from "../../swap/swap-errors.ts";
import { serverNow } from "../keys/prepare-keys.ts";
import { AppendWindow } from "./append-window.ts";
import { type Appending, appendedHeaders } from "./appended-message.ts";
import { type EarlierAppends, findAppendedJobs } from "./earlier-appends.ts";
import { type Admitted, admit, readHeld } from "./live-capacity.ts";
import { type PlannedAppend, storedSize } from "./plan-append.ts";
import { appendedAt, Receipts } from "./receipts.ts";
import { SubjectProof } from "./subject-proof.ts";

export interface AppendJob {
  readonly session: Session;
  readonly account: AccountInfo;
  readonly earlier: EarlierAppends;
  /** Lists the stream's messages as they are now. */
  readonly historyOf: (info: StreamInfo) => Promise<History>;
}

export interface AppendOutcome extends Findings {
  readonly info: StreamInfo;
}

/** So much is on its way at a time. A stream's queue takes that without refusing other publishers. */
const maxInFlight = { messages: 1_000, bytes: 4 * 1024 * 1024 };
/** A step that took longer may be from before a sleep of this process. */
const freshMs = 250;

/**
 * Publishes lost messages at the end of the live stream, each once. A try that gets no answer is followed by another,
 * which finds what is left as a run after a kill does.
 *
 * Throws PLAN_OUTDATED, LOCKED, NO_ROOM_LEFT, RESTORE_FAILED, PERMISSION_DENIED, TIMEOUT, CANCELLED, and what the source throws.
 */
export async function appendMessages(
  context: EventContext<StreamRestoreEvent>,
  job: AppendJob,
  planned: PlannedAppend,
  plannedInfo: StreamInfo,
): Promise<AppendOutcome> {
  const { session } = job;
  const clock = clockOf(context);
  const { name: stream } = plannedInfo.config;
  const faults = await createConsumers(session, planned, plannedInfo);
  await requireReaders(session, planned, plannedInfo.config, faults);
  let restored = 0;
  let lastProgressAt = clock.monotonic();
  const onProgress = (count: number): void => {
    if (count > restored) {
      restored = count;
      lastProgressAt = clock.monotonic();
    }
    const totalBytes = planned.bytes;
    const bytes = Math.round((totalBytes * restored) / Math.max(1, planned.sequences.count));
    context.onEvent?.({ kind: "sending", stream, bytes, totalBytes });
  };
  const proof = new SubjectProof(session.api, plannedInfo);
  for (;;) {
    try {
      const withoutRoom = await appendWhatIsLeft(context, job, planned, { plannedInfo, proof, onProgress });
      if (withoutRoom > 0) throw noRoomLeft(stream, withoutRoom);
      return { info: (await fetchLeaderInfo(session, stream, context)) ?? plannedInfo, notes: proof.notes, faults };
    } catch (error) {
      const isTransient = gotNoAnswer(error) || isRelightError(error, "CONNECTION_LOST", "STREAM_NOT_FOUND");
      const isOutOfTime =
        clock.monotonic() - lastProgressAt > timings.election.withinMs || session.api.connection.isClosed();
      if (isRelightError(error, "LOCKED", "PLAN_OUTDATED")) throw error;
      if (!isTransient || isOutOfTime) {
        const outcome = `at least ${restored} of ${planned.sequences.count} messages were restored and nothing was deleted`;
        throw withOutcome(error, outcome, hasOwnHint(error) ? {} : { hint: againHint });
      }
      await pause(context, timings.election.longestPauseMs);
    }
  }
}

const hasOwnHint = (error: unknown): boolean =>
  isRelightError(error, "PERMISSION_DENIED", "NO_ROOM_LEFT", "RESTORE_REFUSED") ||
  asRelightError(error).context.isMapped === true;

const noRoomLeft = (stream: string, count: number): RelightError =>
  new RelightError(
    "NO_ROOM_LEFT",
    `stream "${stream}" filled up after the plan was created, so ${countText(count, "lost message")} could not be restored. New messages will be rejected or will evict existing messages`,
    { context: { stream } },
  );

/** Returns how many messages the stream's limits had no room for. */
async function appendWhatIsLeft(
  context: EventContext<StreamRestoreEvent>,
  { session, account, earlier, historyOf }: AppendJob,
  planned: PlannedAppend,
  {
    plannedInfo,
    proof,
    onProgress,
  }: { readonly plannedInfo: StreamInfo; readonly proof: SubjectProof; readonly onProgress: (count: number) => void },
): Promise<number> {
  const clock = clockOf(context);
  const { older, sequences } = planned;
  const { config, created } = plannedInfo;
  const stream = config.name;
  const isQueue = removesAcknowledged(config);
  const info = await fetchLeaderInfo(session, stream, context);
  if (info?.created !== created || hasOtherRules(config, info.config)) throw outdatedSwapError(stream);
  using window = new AppendWindow(context, session.api, stream);
  const receipts = await Receipts.open(session, config, account, sequences.count);
  const nothing: Appended = { created, at: [], originals: [] };
  let stored = nothing;
  let after = info.state.last_seq;
  await receipts.write(context, { ...stored, after, isFirst: true });
  // That step has fenced off other runs. They can only finish their current window, which the server deduplicates.
  earlier.forget();
  const earlierAppends = await earlier.of(context, info);
  const live = await historyOf(info);
  // The plan has compared the earlier messages.
  const added = { ...live, sequences: live.sequences.above(plannedInfo.state.last_seq) };
  const lacking = sequences.difference((await findTwins({ ...older, sequences }, added, context)).present);
  const left = lacking.difference(await findAppendedJobs(context, earlierAppends.originals, older, lacking));
  let restored = sequences.count - left.count;
  // A step has to fit into one message.
  const size = Math.max(1, Math.min(maxInFlight.messages, Math.floor(maxPayloadOf(session.api) / 100)));
  const began = clock.now();
  const now = serverNow(info);
  const appending = (): Appending => {
    const passed = BigInt(Math.round(clock.now() - began)) * 1_000_000n;
    return { token: receipts.token, allowsTtl: config.allow_msg_ttl === true, now: now + passed };
  };
  const sizeOf = (message: Message): number =>
    storedSize(config, message, appendedHeaders(message, appending()).length + message.payload.length);
  let last = { messages: info.state.messages, restored };
  let reserve = 0;
  /** The limits are read just before each write, because publishers go on. */
  const withRoom = async (messages: readonly Message[]): Promise<Admitted<Message>> => {
    if (!hasCapacityLimits(info.config)) return { now: messages, later: [] };
    const held = await readHeld(session.api, info.config, messages);
    const growth = held.messages - last.messages - (restored - last.restored);
    last = { messages: held.messages, restored };
    reserve = Math.max(Math.floor(reserve / 2), 2 * growth);
    return admit(held.info.config, held, messages, { sizeOf, reserve });
  };
  for await (let rest of inWindows(context, older, left, size)) {
    while (rest.length > 0) {
      onProgress(restored);
      throwIfCancelled(context);
      await requireReaders(session, planned, config);
      const count = proof.sendable(rest);
      let admitted: Admitted<Message> = { now: [], later: [] };
      // Each step renews the fence against other runs. If it was slow, this process may have been suspended and
      // overtaken, so it is repeated. On a slow link all steps are slow, so up to twice the previous time is accepted.
      let allowedMs = 0;
      let tookMs = freshMs / 2;
      while (tookMs > allowedMs) {
        const from = clock.now();
        await receipts.write(context, { ...stored, after });
        admitted = await withRoom(rest.slice(0, count));
        allowedMs = 2 * tookMs;
        tookMs = clock.now() - from;
      }
      const { now: messages, later } = admitted;
      rest = [...later, ...rest.slice(count)];
      const newSequences = await window.send(messages, appending());
      if (messages[0]) await proof.check(messages[0], newSequences[0] as number);
      stored =
        joinAppended(messages.map((message, at) => appendedAt(created, message, newSequences[at] as number)))[0] ??
        nothing;
      // The messages themselves show what a stream with limits has got.
      if (!isQueue) stored = { ...stored, originals: [] };
      after = Math.max(after, ...newSequences);
      restored += messages.length;
    }
  }
  // An append that has left messages out stays unfinished, so that the next run goes on with it.
  await receipts.write(context, restored < sequences.count ? { ...stored, after } : stored);
  onProgress(restored);
  return sequences.count - restored;
}

/** An interest stream acknowledges the messages that no consumer wants, and drops them. Throws RESTORE_REFUSED. */
async function requireReaders(
  { api }: Session,
  planned: PlannedAppend,
  { name: stream, retention }: StreamConfig,
  faults: readonly Fault[] = [],
): Promise<void> {
  if (retention !== "interest") return;
  const names = new Set(await api.consumerNames(stream));
  const gone = planned.consumers.filter(({ name, gets }) => gets > 0 && !names.has(name));
  if (gone.length === 0) return;
  const text = `interest stream "${stream}" is missing ${formatConsumerNames(gone)} and would discard the restored messages`;
  throw new RelightError("RESTORE_REFUSED", [text, ...faults.map((fault) => fault.text)].join("; "), {
    context: { stream },
    hint: "Create the stream's consumers, then retry.",
  });
}

/** Whether somebody has changed what a publish to the stream does, since the plan was made. Pure. */
const hasOtherRules = (planned: StreamConfig, now: StreamConfig): boolean =>
  (["subjects", "subject_transform", "republish", "retention", "no_ack"] as const).some(
    (key) => !isDeepStrictEqual(planned[key], now[key]),
  );

async function* inWindows(
  { signal }: Context,
  { source }: History,
  only: SequenceRanges,
  size: number,
): AsyncGenerator<readonly Message[]> {
  const full: Message[][] = [];
  let window: Message[] = [];
  let bytes = 0;
  const reading = readOnly(
    source,
    only,
    (batch) => {
      for (const message of messagesOf(batch)) {
        window.push(message);
        bytes += message.payload.length + message.headers.length;
        if (window.length < size && bytes < maxInFlight.bytes) continue;
        full.push(window);
        window = [];
        bytes = 0;
      }
    },
    { signal },
  );
  for await (const _part of reading) yield* full.splice(0);
  yield* full;
  if (window.length > 0) yield window;
}

/** Returns a fault for each that the server refuses. */
async function createConsumers({ api }: Session, planned: PlannedAppend, { config }: StreamInfo): Promise<Fault[]> {
  const faults: Fault[] = [];
  for (const consumer of planned.comingBack) {
    // A consumer from a safety backup may be held, and nothing would release it later.
    const own = { ...consumerFacts(consumer), config: withoutHold(consumer.config), state: undefined };
    const made = recreatedConsumer(own, config, api.hostVersion);
    await api
      .request(`CONSUMER.CREATE.${config.name}.${consumer.name}`, { stream_name: config.name, config: made })
      .catch((error: unknown) => {
        const text = `failed to restore consumer "${consumer.name}": ${asRelightError(error).message}`;
        faults.push({ text, hint: "Fix the error, then recreate the consumer or restart its application." });
      });
  }
  return faults;
}
