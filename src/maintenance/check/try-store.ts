import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { asRelightError, type ErrorCode, ignoring, type RelightError } from "../../errors.ts";
import type { BucketRules } from "../../repository/store/bucket-rules.ts";
import { type StoreTrait, storeTrials } from "../../repository/store/conformance.ts";
import { tryDelete } from "../../repository/store/deletions.ts";
import { respelled } from "../../repository/store/other-spellings.ts";
import type { Store } from "../../repository/store/store.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { type Context, clockOf, throwIfCancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";

export interface TrialResult {
  readonly name: string;
  readonly ok: boolean;
  readonly ms: number;
  /** How the store falls short in a way that Relight works with. */
  readonly trait?: StoreTrait | undefined;
  readonly code?: ErrorCode | undefined;
  /** Why it failed. */
  readonly text?: string | undefined;
}

/** It names no bucket, host, path or user, so that it can be shown to anybody. */
export interface StoreReport {
  /** "Amazon S3", or "a directory". */
  readonly store: string;
  /** Undefined for a directory, and if the store did not say. */
  readonly versions?: boolean | undefined;
  /** If the first one fails, the others are left out. */
  readonly trials: readonly TrialResult[];
  /** The folder in the repository that the trials have used. */
  readonly folder: string;
  /** How many of their objects the store has kept. Null if it could not be asked. */
  readonly left: number | null;
}

export interface TriedStore {
  readonly report: StoreReport;
  /** Of the first trial that failed, with all its details. */
  readonly error?: RelightError | undefined;
}

/**
 * Runs the conformance suite in a new folder below `typed`, and deletes what it has written. `open` makes a new client
 * each time. Throws CANCELLED, and what `open` throws.
 */
export async function tryStore(
  context: Context,
  typed: string,
  open: (address: string) => Promise<Store>,
): Promise<TriedStore> {
  const clock = clockOf(context);
  const folder = `check-${randomBytes(8).toString("hex")}`;
  // Below the typed name of a directory there is no repository, so that name could be taken for a remote place.
  const { address } = await open(typed);
  const place = await open(`${address.replace(/\/+$/, "")}/${folder}`);
  const trials: TrialResult[] = [];
  let error: RelightError | undefined;
  let left: number | null;
  try {
    for (const [at, { name, run }] of storeTrials.entries()) {
      throwIfCancelled(context);
      const store = await open(`${place.address}/${at}`);
      const other = await open(`${place.address}/${at}`);
      const began = clock.monotonic();
      const outcome = await run(store, other).then(
        (trait) => ({ ok: true, trait: trait ?? undefined }),
        (thrown: unknown) => {
          const failure = asRelightError(thrown);
          error ??= failure;
          return { ok: false, code: failure.code, text: withoutNames(failure.message, store.address) };
        },
      );
      trials.push({ name, ms: Math.round(clock.monotonic() - began), ...outcome });
      if (at === 0 && !outcome.ok) break;
    }
  } finally {
    left = (await cleanUp(place).catch(ignoring())) ?? null;
  }
  const rules: BucketRules | undefined = await place.rules?.().catch(ignoring());
  const store = rules?.maker ?? (isStoreUrl(address) ? `a bucket (${address.split(":")[0]})` : "a directory");
  return { report: { store, versions: rules?.keepsVersions, trials, folder, left }, error };
}

/** Returns how many objects are left. */
async function cleanUp(place: Store): Promise<number> {
  let left = 0;
  await inParallel(await place.list(""), 8, async ({ name }) => {
    if (!(await tryDelete(place, name))) left++;
  });
  // Only empty folders are left, which do no harm if they stay.
  if (left === 0 && !isStoreUrl(place.address)) await rm(place.address, { recursive: true }).catch(() => {});
  return left;
}

/** Stores repeat the names of users, buckets and hosts in their errors. Pure. */
export function withoutNames(text: string, address: string): string {
  const { address: url = address, s3Endpoint = "" } = respelled(address) ?? {};
  const [, bucket, prefix] = /^[^/]+:\/\/([^/]+)\/?(.*?)\/?check-[0-9a-f]{16}/.exec(url) ?? [];
  const own = [bucket, prefix, URL.parse(s3Endpoint)?.hostname].flatMap((name) => (name ? RegExp.escape(name) : []));
  const named = [
    String.raw`\b[a-z][a-z0-9+]*://\S+|\barn:\S+|\S+@\S+`,
    // Hosts, addresses, and the long ids of keys and accounts.
    String.raw`\b[a-z0-9-]+(?:\.[a-z0-9-]+){2,}(?::\d+)?|\b(?=[\w+/=-]*\d)[\w+/=-]{12,}|\b[A-Z]{16,}\b`,
    ...own.map((name) => String.raw`(?<!\w)${name}(?!\w)`),
  ];
  return text.replaceAll(address, "the store").replace(new RegExp(named.join("|"), "g"), "***");
}
