/** Kinds of warnings and notes whose text differs from stream to stream. */
export type RemarkCode =
  | "consumer-deadline"
  | "disk-space"
  | "duplicate-window"
  | "early-delivery"
  | "ephemeral-consumer"
  | "idle-consumer"
  | "max-age"
  | "max-payload"
  | "message-ttl"
  | "mixed-runs"
  | "ordered-consumers"
  | "paused-clients"
  | "redeliveries"
  | "replaced-messages"
  | "stalled-workers"
  | "uncompressed"
  | "work-queue"
  | "workers-not-resumed"
  | "workers-resumed";

/** A warning or note that a report of many streams prints once, followed by the `detail` of each stream. */
export interface CodedRemark {
  readonly code: RemarkCode;
  /** The whole sentence for this stream. */
  readonly text: string;
  /** Every fact of `text` that is specific to this stream. */
  readonly detail: string;
  /** It asks nothing of the operator in this run, so the command line prints it only with `--verbose`. */
  readonly isDetail?: boolean | undefined;
  /** The names of all consumers that it is about. `detail` may list only the first ones. */
  readonly consumers?: readonly string[] | undefined;
}

/** A plain string is shared only by streams that have exactly the same one. */
export type Remark = string | CodedRemark;

/**
 * Plans and results list their remarks as strings, and are released as JSON. The codes travel beside the strings under
 * a symbol, which survives `{ ...plan }` but is never serialised. A copy without it only loses the grouping.
 */
const codes = Symbol("remark codes");

type WithCodes = { readonly [codes]?: readonly CodedRemark[] };

/** Pure. */
export const remarkText = (remark: Remark): string => (typeof remark === "string" ? remark : remark.text);

/** The coded remarks that were attached to a plan or an outcome. Pure. */
export const codedRemarks = (holder: object | undefined): readonly CodedRemark[] =>
  (holder as WithCodes | undefined)?.[codes] ?? [];

/** A copy of `holder` that also has the codes of `remarks`. The caller adds their texts. Pure. */
export function withRemarkCodes<Holder extends object>(holder: Holder, remarks: readonly Remark[]): Holder {
  const coded = remarks.filter((remark) => typeof remark !== "string");
  return coded.length === 0 ? holder : { ...holder, [codes]: [...codedRemarks(holder), ...coded] };
}

/** The warnings of a plan, each with its code if it has one. Pure. */
export const warningsOf = (plan: { readonly warnings: readonly string[] }): Remark[] =>
  resolveRemarks(plan.warnings, codedRemarks(plan));

/** The remarks with these texts, each with its code if it has one in `coded`. Pure. */
export const resolveRemarks = (texts: readonly string[], coded: readonly CodedRemark[]): Remark[] =>
  texts.map((text) => coded.find((remark) => remark.text === text) ?? text);
