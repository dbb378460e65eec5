import { ignoring, RelightError } from "../../errors.ts";
import { type BucketRules, expiryText, hiddenAdvice, ruleText, ruleTo } from "../../repository/store/bucket-rules.ts";
import type { Store } from "../../repository/store/store.ts";
import type { SetupCheck } from "./setup-check.ts";

/** Reads and judges the rules of a bucket. Backups do not depend on the answer, so this never throws. */
export async function checkBucket(store: Store): Promise<readonly SetupCheck[]> {
  if (!store.rules) return [];
  const rules = await store.rules().catch(ignoring());
  return rules ? judgeBucket(rules) : [hiddenRules("the store did not answer")];
}

/** Says what a bucket's own rules will do to a repository. Pure. */
export function judgeBucket(bucket: BucketRules): readonly SetupCheck[] {
  const { maker, keepsVersions, hiddenBecause, billedDays } = bucket;
  const checks: SetupCheck[] = [];
  const warn = (text: string, warning: string): void => void checks.push({ name: "bucket", text, warning });

  const [expiry, archiving] = [ruleTo(bucket, "expire"), ruleTo(bucket, "archive")];
  if (expiry) {
    const text = expiryText(expiry);
    checks.push({ name: "bucket", text, error: new RelightError("BUCKET_EXPIRES", text) });
  }
  if (archiving) {
    const why = "New backups build on old objects, so every restore would wait hours for a thaw.";
    warn(`${ruleText(archiving)} moves objects to an archive tier`, `${why} Keep the repository out of that rule.`);
  }
  if (keepsVersions && !ruleTo(bucket, "remove old versions", ["packs/"])) {
    const text = hiddenBecause ? "keeps old versions" : "keeps old versions, and no lifecycle rule removes them";
    warn(text, "A prune frees space only if a lifecycle rule removes noncurrent versions.");
  }
  if (billedDays) {
    const why = "Following writes and deletes an object every second, and each one is billed.";
    warn(`${maker} usually bills deleted objects for ${billedDays} days`, why);
  }
  if (hiddenBecause && !expiry) checks.push(hiddenRules(hiddenBecause));
  return checks.length > 0 ? checks : [{ name: "bucket", text: "no lifecycle rule harms the repository" }];
}

const hiddenRules = (because: string): SetupCheck => ({
  name: "bucket",
  text: `its lifecycle rules cannot be seen, because ${because}`,
  warning: hiddenAdvice,
});
