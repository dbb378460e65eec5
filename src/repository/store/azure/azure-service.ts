import type { BlobClient, BlobItem, BlobRequestConditions, ContainerClient } from "@azure/storage-blob";
import type { BucketRules } from "../bucket-rules.ts";
import { foreignAnswer } from "../remote/network-failure.ts";
import type {
  Download,
  ListedObject,
  Lock,
  LockRule,
  ObjectKey,
  Page,
  PageQuery,
  RemoteLocks,
  RemoteService,
  Upload,
  Versioning,
} from "../remote/remote-service.ts";
import { RemoteFailure } from "../remote/remote-service.ts";
import type { ArchiveState, ByteRange } from "../store.ts";
import type { AzureAccount } from "./azure-account.ts";
import { containerClient } from "./azure-client.ts";
import { deleteBlob, immutabilityHint, isMarker } from "./azure-deletions.ts";
import { azureFailure, azureServer } from "./azure-errors.ts";

const dayMs = 24 * 3_600_000;

const fixedLocks = {
  instead: "Migrate the container to version-level immutability so that locks can be extended.",
};

/** A container of Azure Blob Storage. */
export class AzureService implements RemoteService {
  readonly locks: RemoteLocks = {
    rule: (spareKey, signal) => this.#lockRule(spareKey, signal),
    ruleHint: immutabilityHint,
    set: (object, lock, signal) => this.#lock(object, lock, signal),
    setHint: immutabilityHint,
  };
  readonly #account: AzureAccount;
  readonly #container: ContainerClient;

  private constructor(account: AzureAccount, container: ContainerClient) {
    this.#account = account;
    this.#container = container;
  }

  static async connect(account: AzureAccount, container: string): Promise<AzureService> {
    return new AzureService(account, await containerClient(account, container));
  }

  async list(query: PageQuery, abortSignal: AbortSignal): Promise<Page> {
    return await this.#list(query, abortSignal).catch((error: { readonly code?: string }) => {
      // Some kinds of account have no versions, or cannot begin a listing in the middle.
      const isUnsupported = /^(?:FeatureNot|InvalidQueryParameter|UnsupportedQueryParameter)/.test(error.code ?? "");
      if (!isUnsupported || !(query.withVersions || query.from)) throw error;
      return this.list(query.from ? { ...query, from: undefined } : { ...query, withVersions: false }, abortSignal);
    });
  }

  async #list({ prefix, from, token, size, withVersions }: PageQuery, abortSignal: AbortSignal): Promise<Page> {
    const versions = withVersions && { includeVersions: true, includeImmutabilityPolicy: true };
    // By default the client asks for Apache Arrow, which no server in the tests can send.
    const format = { responseFormat: "Xml", includeMetadata: true } as const;
    const pages = this.#container
      .listBlobsFlat({ prefix, ...format, ...versions, ...(from && { startFrom: from }), abortSignal })
      .byPage({ ...(token && { continuationToken: token }), ...(size && { maxPageSize: size }) });
    // Only a server that is not Azure answers without a list.
    const first = await pages.next().catch((error: unknown) => {
      throw error instanceof TypeError ? this.#foreign() : error;
    });
    if (first.done || first.value.requestId === undefined) throw this.#foreign();
    const { segment, continuationToken, date } = first.value;
    // An account with a hierarchical namespace lists its folders as blobs.
    const blobs = segment.blobItems.filter(({ metadata }) => metadata?.hdi_isfolder !== "true");
    return { objects: blobs.map((blob) => listed(blob, withVersions)), next: continuationToken, date };
  }

  async read(object: ObjectKey, range: ByteRange | undefined, abortSignal: AbortSignal): Promise<Download> {
    const options = { abortSignal, maxRetryRequests: 0 };
    const answer = await this.#blob(object).download(range?.offset, range?.length, options);
    if (answer.requestId === undefined) throw this.#foreign();
    if (isMarker(answer)) {
      // The attempt is aborted, and the unread body then reports that.
      answer.readableStreamBody?.on("error", () => {});
      throw new RemoteFailure("missing", "the blob is being deleted");
    }
    return {
      body: answer.readableStreamBody as AsyncIterable<Buffer>,
      isRange: answer.contentRange !== undefined,
      version: answer.versionId,
    };
  }

  async create(key: string, { content, body, md5 }: Upload, abortSignal: AbortSignal): Promise<void> {
    const blob = this.#container.getBlockBlobClient(key);
    const upload = async (conditions: BlobRequestConditions): Promise<void> => {
      const options = { conditions, blobHTTPHeaders: { blobContentMD5: md5 }, abortSignal };
      if ((await blob.upload(body, content.length, options)).requestId === undefined) throw this.#foreign();
    };
    await upload({ ifNoneMatch: "*" }).catch(async (error: unknown) => {
      if (this.failureOf(error).reason !== "exists") throw error;
      // A deletion that was killed has left its marker.
      const there = await blob.getProperties({ abortSignal }).catch(() => undefined);
      if (!there?.etag || !isMarker(there)) throw error;
      await upload({ ifMatch: there.etag });
    });
  }

  async delete(key: string, abortSignal: AbortSignal): Promise<void> {
    await deleteBlob(this.#container.getBlockBlobClient(key), abortSignal);
  }

  /** Only Azure's management API has the setting. */
  async versioning(prefix: string, abortSignal: AbortSignal): Promise<Versioning> {
    const { objects } = await this.list({ prefix, size: 100, withVersions: true }, abortSignal);
    return objects.some(({ version }) => version !== undefined) ? "on" : "off";
  }

  async rules(prefix: string, abortSignal: AbortSignal): Promise<BucketRules> {
    const keepsVersions = (await this.versioning(prefix, abortSignal)) === "on";
    const hiddenBecause = "Azure only exposes lifecycle rules through its management API";
    return { maker: "Azure Blob Storage", prefix, keepsVersions, rules: [], hiddenBecause };
  }

  /** Only Azure's management API tells the default retention, so this writes a blob and looks at its lock. */
  async #lockRule(spareKey: string, abortSignal: AbortSignal): Promise<LockRule | undefined> {
    // A container's SAS cannot read the container's properties.
    const container = await this.#container.getProperties({ abortSignal }).catch((error: unknown) => {
      if ((error as { readonly statusCode?: number }).statusCode !== 403) throw error;
    });
    if (container && !container.isImmutableStorageWithVersioningEnabled) {
      return container.hasImmutabilityPolicy ? fixedLocks : undefined;
    }
    const blob = this.#container.getBlockBlobClient(spareKey);
    await blob.upload("", 0, { abortSignal });
    const { lastModified, immutabilityPolicyExpiresOn, immutabilityPolicyMode } = await blob.getProperties({
      abortSignal,
    });
    // A prune deletes it if Azure refuses now.
    const refusal = await deleteBlob(blob, abortSignal).then(
      () => undefined,
      (error: { readonly code?: string }) => error.code,
    );
    if (!immutabilityPolicyExpiresOn || !lastModified) {
      return refusal === "BlobImmutableDueToPolicy" ? fixedLocks : undefined;
    }
    const days = Math.round((immutabilityPolicyExpiresOn.getTime() - lastModified.getTime()) / dayMs);
    return { ms: days * dayMs, isFinal: immutabilityPolicyMode === "Locked" };
  }

  async #lock(object: ObjectKey, { until, isFinal }: Lock, abortSignal: AbortSignal): Promise<void> {
    const policy = { expiriesOn: until, policyMode: isFinal ? "Locked" : "Unlocked" } as const;
    await this.#blob(object).setImmutabilityPolicy(policy, { abortSignal });
  }

  readonly archive = {
    stateOf: async (object: ObjectKey, abortSignal: AbortSignal): Promise<ArchiveState> => {
      const { accessTier, archiveStatus } = await this.#blob(object).getProperties({ abortSignal });
      if (accessTier !== "Archive") return "readable";
      return archiveStatus ? "thawing" : "archived";
    },
    /** Azure makes no temporary copy: the blob changes its tier. */
    thaw: async (object: ObjectKey, _days: number, abortSignal: AbortSignal): Promise<void> => {
      if ((await this.archive.stateOf(object, abortSignal)) !== "archived") return;
      await this.#blob(object).setAccessTier("Hot", { rehydratePriority: "Standard", abortSignal });
    },
  };

  failureOf(error: unknown): RemoteFailure {
    return error instanceof RemoteFailure ? error : azureFailure(error, this.#account);
  }

  #blob({ key, version }: ObjectKey): BlobClient {
    const blob = this.#container.getBlobClient(key);
    return version === undefined ? blob : blob.withVersion(version);
  }

  #foreign(): RemoteFailure {
    return foreignAnswer(azureServer(this.#account));
  }
}

function listed(
  { name, versionId, isCurrentVersion, properties, metadata }: BlobItem,
  withVersions = false,
): ListedObject {
  const { contentLength = 0, lastModified, contentMD5, accessTier, immutabilityPolicyExpiresOn: until } = properties;
  return {
    key: name,
    version: versionId,
    isDeletion: isMarker({ metadata }),
    bytes: contentLength,
    modified: lastModified,
    created: properties.createdOn,
    tag: contentMD5?.length ? Buffer.from(contentMD5).toString("base64") : undefined,
    archiveTier: accessTier === "Archive" ? { name: accessTier, isCertain: true } : undefined,
    lock: until && { until, isFinal: properties.immutabilityPolicyMode === "Locked" },
    ended: withVersions && versionId !== undefined && !isCurrentVersion ? "unknown" : undefined,
  };
}
