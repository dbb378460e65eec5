/** One thing that a bucket does to objects by itself, after some time. */
export interface BucketRule {
  readonly id: string;
  /** The keys that it applies to begin with this. */
  readonly prefix: string;
  readonly action: "expire" | "archive" | "remove old versions";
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
