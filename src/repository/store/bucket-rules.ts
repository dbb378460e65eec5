/** One thing that a bucket does to objects by itself, after some time. */
export interface BucketRule {
  readonly id: string;
  /** The keys that it applies to begin with this. */
  readonly prefix: string;
  readonly action: "expire" | "archive" | "remove old versions";
  /** Only the expiry date of an object has shown it. */
  readonly isFromHeader?: boolean | undefined;
}

/** What a bucket's settings say, as far as this user may see them. */
export interface BucketRules {
  /** "Amazon S3". It names no host. */
  readonly maker: string;
  /** The repository's own prefix in the bucket. */
  readonly prefix: string;
  /** A deletion leaves an old version. */
  readonly keepsVersions: boolean;
  readonly rules: readonly BucketRule[];
  /** Set if there may be more rules: "that takes s3:GetLifecycleConfiguration". */
  readonly hiddenBecause?: string | undefined;
  /** The maker usually bills a deleted object until it would be this many days old. */
  readonly billedDays?: number | undefined;
}

/** The beginnings of the names that backups need. */
const needed = ["config", "keys/", "packs/", "snapshots/2", "logs/", "sites/", "site-"];

/** The first rule that does this to some of the repository's objects. Pure. */
export function ruleTo(bucket: BucketRules, action: BucketRule["action"], names = needed): BucketRule | undefined {
  const reaches = ({ prefix }: BucketRule, name: string): boolean =>
    (bucket.prefix + name).startsWith(prefix) || prefix.startsWith(bucket.prefix + name);
  return bucket.rules.find((rule) => rule.action === action && names.some((name) => reaches(rule, name)));
}

export const ruleText = ({ id }: BucketRule): string => (id ? `lifecycle rule "${id}"` : "a lifecycle rule");

export const expiryText = (rule: BucketRule): string =>
  `${ruleText(rule)} deletes old objects, which will destroy the repository`;

export const expiryAdvice =
  "Remove the lifecycle rule, or limit it to noncurrent versions or another prefix. New backups depend on old objects, such as keys and unchanged data.";

/** Adds the advice to a result of `expiryText`. */
export const expiryWarning = (text: string): string => `${text}. ${expiryAdvice}`;

export const hiddenAdvice = "Make sure that no lifecycle rule expires current object versions.";
