import type { LifecycleRule } from "@aws-sdk/client-s3";
import type { BucketRule, BucketRules } from "../bucket-rules.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, statusOf } from "./s3-errors.ts";
import { isVersionId } from "./s3-listings.ts";
import { headObject } from "./s3-reads.ts";

const makers: readonly (readonly [RegExp, Pick<BucketRules, "maker" | "billedDays">])[] = [
  [/\.amazonaws\.com(?:\.cn)?$/, { maker: "Amazon S3" }],
  [/\.r2\.cloudflarestorage\.com$/, { maker: "Cloudflare R2" }],
  [/\.backblazeb2\.com$/, { maker: "Backblaze B2" }],
  [/\.wasabisys\.com$/, { maker: "Wasabi", billedDays: 90 }],
];

export function makerOf(endpoint = "https://s3.amazonaws.com"): Pick<BucketRules, "maker" | "billedDays"> {
  const host = URL.parse(endpoint)?.hostname ?? "";
  return makers.find(([pattern]) => pattern.test(host))?.[1] ?? { maker: "an S3 server" };
}

/** Implements `RemoteService.rules`. */
export async function readRules(call: S3Call, prefix: string, endpoint: string | undefined): Promise<BucketRules> {
  const { sdk, send, Bucket } = call;
  const head = await headObject(call, { key: `${prefix}config` }).catch(unlessDeclined);
  const versioning = await send(new sdk.GetBucketVersioningCommand({ Bucket })).catch(unlessDeclined);
  const rules = await send(new sdk.GetBucketLifecycleConfigurationCommand({ Bucket })).then(
    ({ Rules = [] }) => Rules.flatMap(rulesIn),
    (error: unknown) => (statusOf(error) === 404 ? [] : unlessDeclined(error)),
  );
  // An object's own expiry is shown to everybody who may read it.
  const [, id] = /rule-id="([^"]*)"/.exec(head?.Expiration ?? "") ?? [];
  const seen: readonly BucketRule[] = id === undefined ? [] : [{ id, prefix, action: "expire" }];
  return {
    ...makerOf(endpoint),
    prefix,
    keepsVersions: versioning?.Status ? versioning.Status === "Enabled" : isVersionId(head?.VersionId),
    rules: [...(rules ?? []), ...seen],
    hiddenBecause: rules ? undefined : "that takes s3:GetLifecycleConfiguration",
  };
}

function unlessDeclined(error: unknown): undefined {
  if (!isDeclined(error)) throw error;
}

function rulesIn({ ID: id = "", Status, Filter, Prefix, Expiration, ...rule }: LifecycleRule): readonly BucketRule[] {
  // Relight's objects have no tags.
  if (Status !== "Enabled" || Filter?.Tag || Filter?.And?.Tags?.length) return [];
  const actions = [
    // An expiration without a time only removes delete markers.
    (Expiration?.Days || Expiration?.Date) && "expire",
    rule.Transitions?.some(({ StorageClass }) => StorageClass === "GLACIER" || StorageClass === "DEEP_ARCHIVE") &&
      "archive",
    rule.NoncurrentVersionExpiration &&
      !rule.NoncurrentVersionExpiration.NewerNoncurrentVersions &&
      "remove old versions",
  ] as const;
  const prefix = Filter?.And?.Prefix ?? Filter?.Prefix ?? Prefix ?? "";
  return actions.flatMap((action) => (action ? { id, prefix, action } : []));
}
