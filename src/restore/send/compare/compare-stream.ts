import { compareOutlines, type Outline } from "../../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { comparedStream, describeFields, differingFields } from "../../../jetstream/compared-config.ts";
import { type ComparedConsumer, compareConsumers } from "./compare-consumers.ts";
import type { Deviation } from "./deviation.ts";

/** The expected state of a restored stream. Only the parts that are set are compared. */
export interface ExpectedStream {
  readonly counters?: ExpectedCounters | undefined;
  readonly config?: ExpectedConfig | undefined;
  readonly consumers?: readonly ComparedConsumer[] | undefined;
  /** A compact fingerprint of the messages. */
  readonly outline?: Outline | undefined;
}

export interface ExpectedCounters {
  /** The backup's message count, and the range that expiry, acknowledgements and new messages allow. */
  readonly messages?: { readonly backedUp: number; readonly fewest: number; readonly most?: number };
  /** It is compared only while the stream has as many messages as the backup. */
  readonly firstSequence?: number;
  /** A lower bound, because the stream may have received new messages. */
  readonly lastSequence?: number;
}

export interface ExpectedConfig {
  readonly values: StreamConfig;
  /** Default: all fields. */
  readonly only?: readonly string[];
}

/** What the server has. An expected part that was not read counts as empty. */
export interface FoundStream {
  readonly info: Pick<StreamInfo, "config" | "state">;
  readonly consumers?: readonly ComparedConsumer[] | undefined;
  /** The names of consumers that exist and do not answer. */
  readonly silentConsumers?: readonly string[] | undefined;
  readonly outline?: Outline | undefined;
}

/** Compares a stream for restores, sites and drills. The caller decides which deviations it tolerates. Pure. */
export function compareStream(expected: ExpectedStream, actual: FoundStream): readonly Deviation[] {
  const { counters, config, consumers, outline } = expected;
  return [
    ...(counters ? compareCounters(counters, actual.info.state) : []),
    ...(outline ? compareMessages(outline, actual.outline) : []),
    ...(config ? compareConfig(config, actual.info.config) : []),
    ...(consumers
      ? compareConsumers(consumers, actual.consumers ?? [], actual.silentConsumers ?? [], actual.info.state.first_seq)
      : []),
  ];
}

function compareCounters(expected: ExpectedCounters, state: StreamInfo["state"]): readonly Deviation[] {
  const { messages, firstSequence = state.first_seq, lastSequence = 0 } = expected;
  const deviations = messages ? compareCount(messages, state.messages) : [];
  if (state.last_seq < lastSequence) {
    deviations.push({
      code: "ends-earlier",
      text: `expected last sequence ${lastSequence} but found ${state.last_seq}`,
    });
  }
  if (state.messages > 0 && state.messages === messages?.backedUp && state.first_seq !== firstSequence) {
    const text = `expected first sequence ${firstSequence} but found ${state.first_seq}`;
    deviations.push({ code: "begins-elsewhere", text });
  }
  return deviations;
}

function compareCount(expected: NonNullable<ExpectedCounters["messages"]>, count: number): Deviation[] {
  const { backedUp, fewest, most = Number.POSITIVE_INFINITY } = expected;
  const text = `the stream has ${count} messages, but the archive has ${backedUp}`;
  if (count < fewest) return [{ code: "fewer-messages", text }];
  if (count > most) return [{ code: "more-messages", text: `${text} (deleted messages reappeared)` }];
  if (count >= backedUp) return [];
  const reasons = "by max_age, stream limits, TTLs or acknowledgements";
  return [{ code: "removed-messages", text: `${backedUp - count} of ${backedUp} messages were removed ${reasons}` }];
}

function compareMessages(expected: Outline, actual: Outline | undefined): readonly Deviation[] {
  const texts = compareOutlines(expected, actual ?? { sequences: new SequenceRanges(), runs: [] });
  return texts.map((text) => ({ code: "other-messages", text }));
}

function compareConfig({ values, only }: ExpectedConfig, actual: StreamConfig): readonly Deviation[] {
  const fields = differingFields(comparable(values), comparable(actual)).filter(
    (field) => only?.includes(field) ?? true,
  );
  if (fields.length === 0) return [];
  const text = `the stream configuration differs: ${describeFields(fields, values, actual).join("; ")}`;
  return [{ code: "configuration", text }];
}

/** Ignores the start sequence of sources, which a restore may change and reports separately. */
const comparable = (config: StreamConfig): ReturnType<typeof comparedStream> =>
  comparedStream({ ...config, sources: config.sources?.map(({ opt_start_seq: _, ...source }) => source) ?? null });
