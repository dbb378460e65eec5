import type { BlockBlobClient } from "@azure/storage-blob";
import { systemClock } from "../../../system/clock.ts";
import { RemoteFailure } from "../remote/remote-service.ts";

const markerKey = "relightdeleted";
/** The marker's lock is removed at once. It only must not be over by Azure's clock when the marker is written. */
const markerLockMs = 3_600_000;

export const immutabilityHint =
  "Assign the Storage Blob Data Owner role to this identity, or use a SAS token with the set immutability policy (i) permission.";

/** Whether a blob only stands for a deletion. Readers take it for missing, also if the deletion was killed halfway. */
export const isMarker = ({ metadata }: { readonly metadata?: Record<string, string> | undefined }): boolean =>
  metadata?.[markerKey] === "true";

interface Refusal {
  readonly code?: string;
  readonly statusCode?: number;
}

/**
 * Under version-level immutability Azure does not delete a blob whose current version is locked, but it takes a new
 * version. So this writes an empty one with a lock that can be removed, and deletes that. The locked version stays as a
 * previous one, as it does behind a delete marker of S3. A policy of the whole container refuses that write too.
 */
export async function deleteBlob(blob: BlockBlobClient, abortSignal: AbortSignal): Promise<void> {
  try {
    await blob.delete({ abortSignal });
    return;
  } catch (error) {
    if ((error as Refusal).code !== "BlobImmutableDueToPolicy") throw error;
  }
  const immutabilityPolicy = {
    expiriesOn: new Date(systemClock.now() + markerLockMs),
    policyMode: "Unlocked",
  } as const;
  try {
    // The condition keeps a late request from bringing the name back.
    const options = {
      immutabilityPolicy,
      metadata: { [markerKey]: "true" },
      conditions: { ifMatch: "*" },
      abortSignal,
    };
    await blob.upload("", 0, options);
  } catch (error) {
    const { code = "", statusCode } = error as Refusal;
    if (statusCode === 412) return;
    if (statusCode === 400) throw new RemoteFailure("locked", `the blob is immutable (${code})`);
    if (!/^(?:Authorization|Unauthorized)/.test(code)) throw error;
    throw new RemoteFailure(
      "locked",
      "the blob is immutable and the credentials lack permission to mark it as deleted",
      immutabilityHint,
    );
  }
  try {
    await blob.deleteImmutabilityPolicy({ abortSignal });
  } catch (error) {
    // The marker hides the blob. A prune deletes it when its lock has ended.
    if ((error as Refusal).statusCode === 403) return;
    throw error;
  }
  await blob.delete({ abortSignal }).catch((error: Refusal) => {
    // Another deletion has put its marker on top, and goes on from there.
    if (error.code !== "BlobImmutableDueToPolicy") throw error;
    throw new RemoteFailure("transient", "the blob was locked again during deletion", "Run the command again.");
  });
}
