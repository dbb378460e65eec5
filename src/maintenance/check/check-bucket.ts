import { ignoring, RelightError } from "../../errors.ts";
import { type BucketRules, expiryText, hiddenAdvice, ruleText, ruleTo } from "../../repository/store/bucket-rules.ts";
import type { Store } from "../../repository/store/store.ts";
import type { SetupCheck } from "./setup-check.ts";

/** Reads and judges the rules of a bucket. Backups do not depend on the answer, so this never throws. */
export async function checkBucket(store: Store): Promise<readonly SetupCheck[]> {
  if (!store.rules) return [];
  const rules = await store.rules().catch(ignoring());
  return rules ? judgeBucket(rules) : [hiddenRules("the storage did not respond")];
}

/** Says what a bucket's own rules will do to a repository. Pure. */
export function judgeBucket(bucket: BucketRules): readonly SetupCheck[] {
  const { maker, keepsVersions, hiddenBecause, billedDays } = bucket;
  const checks: SetupCheck[] = [];
  const warn = (text: string, warning: string): void => void checks.push({ name: "bucket", text, warning });

  const expiry = ruleTo(bucket, "expire");
  const archiving = ruleTo(bucket, "archive");
  if (expiry) {
    const text = expiryText(expiry);
    checks.push({ name: "bucket", text, error: new RelightError("BUCKET_EXPIRES", text) });
  }
  if (archiving) {
    const why = "New backups depend on old objects, so every restore would wait hours for retrieval.";
    warn(`${ruleText(archiving)} moves objects to an archive tier`, `${why} Exclude the repository from this rule.`);
  }
  if (keepsVersions && !ruleTo(bucket, "remove old versions", ["packs/"])) {
    const text = hiddenBecause ? "versioning is enabled" : "versioning is enabled, so pruning will not free space";
    warn(text, "To let pruning free space, make sure that a lifecycle rule removes noncurrent versions.");
  }
  if (billedDays) {
    const why =
      "Continuous backup writes and deletes one object per second, and each object is billed for the minimum storage duration.";
    warn(`${maker} usually bills deleted objects for ${billedDays} days`, why);
  }
  if (hiddenBecause && !expiry) checks.push(hiddenRules(hiddenBecause));
  return checks.length > 0 ? checks : [{ name: "bucket", text: "no conflicting lifecycle rules" }];
}

const hiddenRules = (because: string): SetupCheck => ({
  name: "bucket",
  text: `cannot read the lifecycle rules because ${because}`,
  warning: hiddenAdvice,
});
