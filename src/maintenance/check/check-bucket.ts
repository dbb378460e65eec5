import { RelightError } from "../../errors.ts";
import type { BucketRule, BucketRules } from "../../repository/store/bucket-rules.ts";
import type { SetupCheck } from "./setup-check.ts";

/** The beginnings of the names that backups need. */
const needed = ["config", "keys/", "packs/", "snapshots/2", "logs/", "sites/", "site-"];

/** Says what a bucket's own rules will do to a repository. Pure. */
export function judgeBucket(bucket: BucketRules): readonly SetupCheck[] {
  const { maker, keepsVersions, hiddenBecause, billedDays } = bucket;
  const reaches = ({ prefix }: BucketRule, name: string): boolean =>
    (bucket.prefix + name).startsWith(prefix) || prefix.startsWith(bucket.prefix + name);
  const ruleTo = (action: BucketRule["action"], names = needed): BucketRule | undefined =>
    bucket.rules.find((rule) => rule.action === action && names.some((name) => reaches(rule, name)));
  const checks: SetupCheck[] = [];
  const warn = (text: string, warning: string): void => void checks.push({ name: "bucket", text, warning });

  const [expiry, archiving] = [ruleTo("expire"), ruleTo("archive")];
  if (expiry) {
    const text = `${ruleText(expiry)} deletes objects by their age, which destroys the repository`;
    checks.push({ name: "bucket", text, error: new RelightError("BUCKET_EXPIRES", text) });
  }
  if (archiving) {
    const why = "New backups build on old objects, so every restore would wait hours for a thaw.";
    warn(`${ruleText(archiving)} moves objects to an archive tier`, `${why} Keep the repository out of that rule.`);
  }
  if (keepsVersions && !ruleTo("remove old versions", ["packs/"])) {
    const text = hiddenBecause ? "keeps old versions" : "keeps old versions, and no lifecycle rule removes them";
    warn(text, "A prune frees space only if a lifecycle rule removes noncurrent versions.");
  }
  if (billedDays) {
    const why = "Following writes and deletes an object every second, and each one is billed.";
    warn(`${maker} usually bills deleted objects for ${billedDays} days`, why);
  }
  if (hiddenBecause && !expiry) {
    const advice = "Make sure that none deletes current objects by their age.";
    warn(`its lifecycle rules cannot be seen, because ${hiddenBecause}`, advice);
  }
  return checks.length > 0 ? checks : [{ name: "bucket", text: "no lifecycle rule harms the repository" }];
}

const ruleText = ({ id }: BucketRule): string => (id ? `the lifecycle rule "${id}"` : "a lifecycle rule");
