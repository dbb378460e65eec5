export type DeviationCode =
  | "fewer-messages"
  /** Fewer than the backup has, but not fewer than limits and acknowledgements can leave. */
  | "removed-messages"
  | "more-messages"
  /** The last sequence is too low. */
  | "ends-earlier"
  /** The first sequence differs. */
  | "begins-elsewhere"
  | "configuration"
  | "consumer-missing"
  | "consumer-silent"
  | "consumer-added"
  | "consumer-behind"
  | "consumer-ahead"
  /** It has forgotten its unacknowledged messages, and delivers them again. */
  | "consumer-at-floor"
  /** The sequences or contents of the messages differ. */
  | "other-messages";

/** One way in which a stream is not what it should be. */
export interface Deviation {
  readonly code: DeviationCode;
  /** The name of the consumer, if it is about one. */
  readonly consumer?: string;
  /** For a person. */
  readonly text: string;
}

/** The deviations that do not count as failures. `note` reports one, and `ignore` drops it. */
export type Tolerance = Readonly<Partial<Record<DeviationCode, "note" | "ignore" | undefined>>>;

export interface JudgedDeviations {
  readonly differences: readonly string[];
  readonly notes: readonly string[];
}

/** Every deviation that `tolerance` does not name is a difference. Pure. */
export function judgeDeviations(deviations: readonly Deviation[], tolerance: Tolerance = {}): JudgedDeviations {
  const textsOf = (verdict: "note" | undefined): string[] =>
    deviations.filter(({ code }) => tolerance[code] === verdict).map(({ text }) => text);
  return { differences: textsOf(undefined), notes: textsOf("note") };
}
