import { unescape as decoded } from "node:querystring";
import type { LifecycleRule } from "@aws-sdk/client-s3";
import type { BucketRule, BucketRules } from "../bucket-rules.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, isDenied, statusOf } from "./s3-errors.ts";
import { isVersionId, listObjects } from "./s3-listings.ts";
import { headObject } from "./s3-reads.ts";

const makers: readonly (readonly [RegExp, Pick<BucketRules, "maker" | "billedDays">])[] = [
  [/\.amazonaws\.com(?:\.cn)?$/, { maker: "Amazon S3" }],
  [/\.r2\.cloudflarestorage\.com$/, { maker: "Cloudflare R2" }],
  [/\.backblazeb2\.com$/, { maker: "Backblaze B2" }],
  [/\.wasabisys\.com$/, { maker: "Wasabi", billedDays: 90 }],
];

/** If the rules are hidden, one object of each of these folders is asked for its expiry. */
const sampled = ["keys/", "packs/", "snapshots/"];

export function makerOf(endpoint = "https://s3.amazonaws.com"): Pick<BucketRules, "maker" | "billedDays"> {
  const host = URL.parse(endpoint)?.hostname ?? "";
  return makers.find(([pattern]) => pattern.test(host))?.[1] ?? { maker: "an S3 server" };
}

/** Implements `RemoteService.rules`. */
export async function readRules(call: S3Call, prefix: string, endpoint: string | undefined): Promise<BucketRules> {
  const { sdk, send, Bucket } = call;
  const head = await headObject(call, { key: `${prefix}config` }).catch(unlessDeclined);
  const versioning = await send(new sdk.GetBucketVersioningCommand({ Bucket })).catch(unlessDeclined);
  const { rules, hiddenBecause } = await readConfiguration(call);
  // An object's own expiry is shown to everybody who may read it. A rule may reach only one folder.
  const headers = [head?.Expiration];
  for (const folder of hiddenBecause ? sampled : []) headers.push(await expiryOfFirst(call, prefix + folder));
  return {
    ...makerOf(endpoint),
    prefix,
    keepsVersions: versioning?.Status ? versioning.Status === "Enabled" : isVersionId(head?.VersionId),
    rules: [...rules, ...headers.flatMap((header) => ruleInHeader(header, prefix))],
    hiddenBecause,
  };
}

async function readConfiguration({ sdk, send, Bucket }: S3Call): Promise<Pick<BucketRules, "rules" | "hiddenBecause">> {
  try {
    const { Rules = [] } = await send(new sdk.GetBucketLifecycleConfigurationCommand({ Bucket }));
    return { rules: Rules.flatMap(rulesIn) };
  } catch (error) {
    unlessDeclined(error);
    if (statusOf(error) === 404) return { rules: [] };
    const hiddenBecause = isDenied(error)
      ? "the s3:GetLifecycleConfiguration permission is required"
      : "the server does not expose lifecycle rules";
    return { rules: [], hiddenBecause };
  }
}

async function expiryOfFirst(call: S3Call, prefix: string): Promise<string | undefined> {
  const [first] = (await listObjects(call, { prefix, size: 1 }).catch(unlessDeclined))?.objects ?? [];
  return first && (await headObject(call, { key: first.key }).catch(unlessDeclined))?.Expiration;
}

/** `header`: 'expiry-date="Fri, 23 Dec 2033 00:00:00 GMT", rule-id="tidy%20up"'. */
function ruleInHeader(header: string | undefined, prefix: string): readonly BucketRule[] {
  if (!header?.includes("expiry-date=")) return [];
  const [, id = ""] = /rule-id="([^"]*)"/.exec(header) ?? [];
  return [{ id: decoded(id), prefix, action: "expire", isFromHeader: true }];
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
