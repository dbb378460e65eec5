import { ignoring } from "../../errors.ts";
import { type BucketRules, expiryText, hiddenAdvice, ruleTo } from "./bucket-rules.ts";
import type { Store } from "./store.ts";

/** Whether a bucket's lifecycle rules will delete a repository. Reports hold it. */
export interface Lifecycle {
  /** Set if a rule does. */
  readonly expiry?: { readonly text: string; readonly isFromHeader?: boolean | undefined } | undefined;
  /** Set if no such rule is known, but there may be one: "the storage backend did not respond". */
  readonly hiddenBecause?: string | undefined;
}

/** Undefined for a directory. Backups do not depend on the answer, so this never throws. */
export async function readLifecycle(store: Store, earlier: Lifecycle | undefined): Promise<Lifecycle | undefined> {
  return store.rules && judgeLifecycle(await store.rules().catch(ignoring()), earlier);
}

/** `bucket`: undefined if the store did not answer. A known rule stays until the way that showed it shows it gone. Pure. */
export function judgeLifecycle(bucket: BucketRules | undefined, earlier: Lifecycle = {}): Lifecycle {
  if (bucket === undefined) return earlier.expiry ? earlier : { hiddenBecause: "the storage backend did not respond" };
  const rule = ruleTo(bucket, "expire");
  if (rule) return { expiry: { text: expiryText(rule), isFromHeader: rule.isFromHeader } };
  const { hiddenBecause } = bucket;
  return hiddenBecause && earlier.expiry && !earlier.expiry.isFromHeader ? earlier : { hiddenBecause };
}

/** The text and the hint of a warning about rules that cannot be seen. */
export const hiddenRulesWords = ({ address }: Store, hiddenBecause: string): readonly [string, string] => [
  `cannot check the lifecycle rules of ${address}: ${hiddenBecause}`,
  hiddenAdvice,
];
