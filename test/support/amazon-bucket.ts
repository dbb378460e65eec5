import { createHash, randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

export interface S3Request {
  readonly method: string;
  /** Of the object; empty for a list. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
}

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
}

/** One version of an object. */
export interface Stored {
  readonly bytes: Buffer;
  readonly modified: Date;
  /** "null" in a bucket without versions. */
  readonly id: string;
  readonly isMarker?: boolean;
  lockedUntil?: Date | undefined;
  lockMode?: string | undefined;
  storageClass?: "GLACIER" | "GLACIER_IR" | "DEEP_ARCHIVE" | "INTELLIGENT_TIERING" | undefined;
  /** The tier of an object that Intelligent-Tiering has archived. */
  accessTier?: "ARCHIVE_ACCESS" | "DEEP_ARCHIVE_ACCESS" | undefined;
  thaw?: "begun" | "done" | undefined;
}

const xml = (body: string, status = 200): Answer => ({ status, headers: { "content-type": "application/xml" }, body });

export const s3Error = (status: number, code: string, more = "", message = `${code} it is`): Answer =>
  xml(
    `<?xml version="1.0" encoding="UTF-8"?><Error><Code>${code}</Code><Message>${message}</Message>${more}</Error>`,
    status,
  );

/** A rule for `AmazonBucket.lifecycle`. By default it expires current objects. */
export const lifecycleRule = (
  prefix: string,
  action = "<Expiration><Days>30</Days></Expiration>",
  status = "Enabled",
): string =>
  `<Rule><ID>tidy up</ID><Status>${status}</Status><Filter><Prefix>${prefix}</Prefix></Filter>${action}</Rule>`;

const dayMs = 24 * 3_600_000;

const isFrozen = ({ storageClass, accessTier, thaw }: Stored): boolean =>
  accessTier !== undefined || ((storageClass === "GLACIER" || storageClass === "DEEP_ARCHIVE") && thaw !== "done");

/** A bucket that answers as Amazon's documentation says, where other servers are more forgiving. */
export class AmazonBucket {
  readonly objects = new Map<string, Stored>();
  /** Oldest first. */
  readonly versions = new Map<string, readonly Stored[]>();
  isVersioned = false;
  /** The default retention. It implies versions. */
  lockedDays: number | undefined;
  lockMode: "COMPLIANCE" | "GOVERNANCE" = "COMPLIANCE";
  /** Objects cannot be deleted or overwritten until they are this old, as under a bucket lock of R2. */
  keptDays: number | undefined;
  /** No delete marker may hide a locked object, as at Google without versions. */
  keepsLocked = false;
  /** The rules of its lifecycle, as XML. */
  lifecycle = "";
  /** Its policy denies uploads without these values of `x-amz-server-side-encryption` and of the header with the key. */
  demandsEncryption: readonly [kind: string, key?: string] | undefined;
  pageSize = 20;
  /** What the user may not do, such as "s3:PutObjectRetention" or "kms:Decrypt". */
  readonly denied = new Set<string>();
  /** It knows no checksum but Content-MD5, like many other servers. */
  rejectsNewerChecksums = false;
  readonly #clock: () => Date;

  constructor(clock: () => Date) {
    this.#clock = clock;
  }

  /** Ends the thaws that were begun, as the passing of hours would. */
  finishThaws(): void {
    for (const stored of [...this.versions.values()].flat()) {
      if (stored.thaw === "begun")
        Object.assign(stored, { thaw: stored.accessTier ? undefined : "done", accessTier: undefined });
    }
  }

  /** Does what a lifecycle rule for noncurrent versions and expired markers does. */
  expireOldVersions(): void {
    for (const [key, versions] of this.versions) {
      const kept = versions.filter((one) => one === versions.at(-1) || this.#isLocked(one));
      this.#keep(key, kept.some(({ isMarker }) => !isMarker) ? kept : []);
    }
  }

  #isLocked(stored: Stored | undefined): boolean {
    return Number(stored?.lockedUntil) > Number(this.#clock());
  }

  /** The answer to a request that lacks a permission or the right checksum. */
  refusal(request: S3Request, body: Buffer): Answer | undefined {
    const { method, query, headers } = request;
    const lacking = actionsOf(request).find((action) => this.denied.has(action));
    if (lacking) return s3Error(403, "AccessDenied", "", `User: relight is not authorized to perform: ${lacking}`);
    const isUpload = method === "PUT" && query.get("x-id") === "PutObject";
    const asked = ["", "-aws-kms-key-id"].flatMap((end) => headers[`x-amz-server-side-encryption${end}`] ?? []);
    if (!isUpload && asked.length > 0) return s3Error(400, "InvalidArgument");
    if (isUpload && this.demandsEncryption && `${asked}` !== `${this.demandsEncryption}`) {
      const denial = "is not authorized to perform: s3:PutObject with an explicit deny in a resource-based policy";
      return s3Error(403, "AccessDenied", "", `User: relight ${denial}`);
    }
    const there = method === "DELETE" || isUpload ? this.objects.get(request.key) : undefined;
    if (there && this.keptDays && +this.#clock() - +there.modified < this.keptDays * dayMs) {
      return s3Error(409, "ObjectLockedByBucketPolicy", "", "The object is locked by the bucket policy.");
    }
    if (method === "DELETE" && this.keepsLocked && this.#isLocked(there)) return s3Error(403, "RetentionPolicyNotMet");
    const hasNewer = Object.keys(headers).some((name) => /^x-amz-(?:sdk-)?checksum-/.test(name));
    if (hasNewer && this.rejectsNewerChecksums) return s3Error(400, "InvalidArgument", "", "Unsupported header");
    const md5 = headers["content-md5"];
    if (md5 !== undefined && md5 !== md5Of(body).toString("base64")) return s3Error(400, "BadDigest");
    const needsOne = method === "PUT" && (this.lockedDays !== undefined || query.has("retention"));
    if (!needsOne || md5 !== undefined || hasNewer) return undefined;
    return s3Error(400, "InvalidRequest", "", "Content-MD5 OR x-amz-checksum- HTTP header is required");
  }

  /** Answers all but the list of current objects. */
  answer(request: S3Request, body: Buffer): Answer {
    const { method, key, query, headers } = request;
    if (query.has("versions")) return this.#listVersions(query);
    const status = this.#keepsVersions ? "<Status>Enabled</Status>" : "";
    if (query.has("versioning")) return xml(`<VersioningConfiguration>${status}</VersioningConfiguration>`);
    if (query.has("lifecycle")) {
      const rules = `<LifecycleConfiguration>${this.lifecycle}</LifecycleConfiguration>`;
      return this.lifecycle ? xml(rules) : s3Error(404, "NoSuchLifecycleConfiguration");
    }
    if (query.has("object-lock")) return this.#lockConfiguration();
    const id = query.get("versionId");
    const found = id === null ? this.objects.get(key) : this.versions.get(key)?.find((one) => one.id === id);
    if (method === "DELETE") return this.#delete(key, id, found);
    if (method === "PUT" && !query.has("retention")) {
      if (found && headers["if-none-match"] === "*") return s3Error(412, "PreconditionFailed");
      const until = headers["x-amz-object-lock-retain-until-date"];
      const byDefault = this.lockedDays ? new Date(+this.#clock() + this.lockedDays * dayMs) : undefined;
      return {
        status: 200,
        headers: headersOf(this.#add(key, { bytes: body, lockedUntil: until ? new Date(String(until)) : byDefault })),
      };
    }
    if (!found) {
      const marker = this.versions.get(key)?.at(-1)?.isMarker ? { "x-amz-delete-marker": "true" } : {};
      return { ...s3Error(404, id === null ? "NoSuchKey" : "NoSuchVersion"), headers: marker };
    }
    if (found.isMarker) return s3Error(405, "MethodNotAllowed");
    if (query.has("retention")) return retention(found, method === "PUT" ? body.toString() : undefined);
    if (query.has("restore")) return thaw(found, body.toString());
    const answer = read(found, request);
    return { ...answer, headers: { ...answer.headers, ...this.#expiryOf(key, found) } };
  }

  #expiryOf(key: string, { modified }: Stored): Readonly<Record<string, string>> {
    for (const rule of this.lifecycle.split("</Rule>")) {
      const field = (start: string): string => new RegExp(`${start}([^<]*)`).exec(rule)?.[1] ?? "";
      const days = Number(field("<Expiration><Days>"));
      if (field("<Status>") !== "Enabled" || !days || !key.startsWith(field("<Prefix>"))) continue;
      const date = new Date(+modified + days * dayMs).toUTCString();
      return { "x-amz-expiration": `expiry-date="${date}", rule-id="${encodeURIComponent(field("<ID>"))}"` };
    }
    return {};
  }

  get #keepsVersions(): boolean {
    return this.isVersioned || this.lockedDays !== undefined;
  }

  #add(key: string, content: Omit<Stored, "id" | "modified">): Stored {
    const stored = {
      ...content,
      lockMode: content.lockedUntil && this.lockMode,
      modified: this.#clock(),
      id: this.#keepsVersions ? randomBytes(8).toString("hex") : "null",
    };
    this.#keep(key, [...(this.versions.get(key) ?? []).filter(({ id }) => id !== stored.id), stored]);
    return stored;
  }

  #keep(key: string, versions: readonly Stored[]): void {
    const last = versions.at(-1);
    if (last) this.versions.set(key, versions);
    else this.versions.delete(key);
    if (last && !last.isMarker) this.objects.set(key, last);
    else this.objects.delete(key);
  }

  #delete(key: string, id: string | null, found: Stored | undefined): Answer {
    if (id === null && this.#keepsVersions) this.#add(key, { bytes: Buffer.alloc(0), isMarker: true });
    else if (this.#isLocked(found)) return s3Error(403, "AccessDenied");
    else this.#keep(key, this.versions.get(key)?.filter((one) => one !== found) ?? []);
    return { status: 204 };
  }

  #lockConfiguration(): Answer {
    if (this.lockedDays === undefined) return s3Error(404, "ObjectLockConfigurationNotFoundError");
    const rule = `<Rule><DefaultRetention><Mode>${this.lockMode}</Mode><Days>${this.lockedDays}</Days></DefaultRetention></Rule>`;
    return xml(
      `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`,
    );
  }

  #listVersions(query: URLSearchParams): Answer {
    const after = query.has("version-id-marker") ? "" : (query.get("key-marker") ?? "");
    const keys = [...this.versions.keys()]
      .filter((key) => key.startsWith(query.get("prefix") ?? "") && key > after)
      .sort();
    const all = keys.flatMap((key) =>
      (this.versions.get(key) ?? []).toReversed().map((stored, age) => ({ key, stored, age })),
    );
    const from =
      all.findIndex(
        ({ key, stored }) => key === query.get("key-marker") && stored.id === query.get("version-id-marker"),
      ) + 1;
    const page = all.slice(from, from + this.pageSize);
    const entries = page.map(({ key, stored, age }) => {
      const tag = stored.isMarker ? "DeleteMarker" : "Version";
      // Amazon drops the fraction of a second.
      const facts = listedFacts({ ...stored, modified: new Date(stored.modified.toUTCString()) });
      return `<${tag}><Key>${key}</Key><VersionId>${stored.id}</VersionId><IsLatest>${age === 0}</IsLatest>${facts}</${tag}>`;
    });
    const last = all.length > from + page.length ? page.at(-1) : undefined;
    const next = last
      ? `<NextKeyMarker>${last.key}</NextKeyMarker><NextVersionIdMarker>${last.stored.id}</NextVersionIdMarker>`
      : "";
    return xml(
      `<ListVersionsResult><IsTruncated>${last !== undefined}</IsTruncated>${next}${entries.join("")}</ListVersionsResult>`,
    );
  }
}

/** The permissions that a request needs. */
function actionsOf({ method, key, query }: S3Request): readonly string[] {
  if (query.has("versions")) return ["s3:ListBucketVersions"];
  if (query.has("lifecycle")) return ["s3:GetLifecycleConfiguration"];
  if (query.has("object-lock")) return ["s3:GetBucketObjectLockConfiguration"];
  if (query.has("retention")) return [method === "PUT" ? "s3:PutObjectRetention" : "s3:GetObjectRetention"];
  if (query.has("restore")) return ["s3:RestoreObject"];
  if (key === "") return ["s3:ListBucket"];
  if (method === "PUT") return ["s3:PutObject"];
  const version = query.has("versionId") ? "Version" : "";
  if (method === "DELETE") return [`s3:DeleteObject${version}`];
  return [`s3:GetObject${version}`, ...(method === "GET" ? ["kms:Decrypt"] : [])];
}

function read(found: Stored, { method, headers }: S3Request): Answer {
  const { bytes, storageClass, accessTier } = found;
  if (method === "GET" && isFrozen(found)) {
    const tier = accessTier ? `<AccessTier>${accessTier}</AccessTier>` : "";
    return s3Error(403, "InvalidObjectState", `<StorageClass>${storageClass}</StorageClass>${tier}`);
  }
  const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? "") ?? [];
  if (from === undefined) return { status: 200, headers: headersOf(found), body: bytes };
  if (Number(from) >= bytes.length) return s3Error(416, "InvalidRange");
  const part = bytes.subarray(Number(from), Number(to) + 1);
  const range = `bytes ${from}-${Number(from) + part.length - 1}/${bytes.length}`;
  return { status: 206, headers: { ...headersOf(found), "content-range": range }, body: part };
}

/** `wanted`: the body of a PUT. */
function retention(found: Stored, wanted: string | undefined): Answer {
  const { lockedUntil, lockMode = "COMPLIANCE" } = found;
  if (wanted === undefined) {
    if (!lockedUntil) return s3Error(404, "NoSuchObjectLockConfiguration");
    return xml(
      `<Retention><Mode>${lockMode}</Mode><RetainUntilDate>${lockedUntil.toISOString()}</RetainUntilDate></Retention>`,
    );
  }
  const until = new Date(/<RetainUntilDate>(.*?)</.exec(wanted)?.[1] ?? "");
  if (lockedUntil && until < lockedUntil) return s3Error(403, "AccessDenied");
  const mode = /<Mode>(.*?)</.exec(wanted)?.[1];
  // This is MinIO's answer.
  if (lockedUntil && mode !== lockMode)
    return s3Error(400, "InvalidRequest", "", "Object is WORM protected and cannot be overwritten");
  Object.assign(found, { lockedUntil: until, lockMode: mode });
  return { status: 200 };
}

function thaw(found: Stored, wanted: string): Answer {
  if (found.thaw === "begun") return s3Error(409, "RestoreAlreadyInProgress");
  if (found.thaw === "done") return { status: 200 };
  if (!isFrozen(found)) return s3Error(403, "ObjectAlreadyInActiveTierError");
  // Glacier needs a number of days, and Intelligent-Tiering refuses one.
  if (wanted.includes("<Days>") === (found.accessTier !== undefined)) return s3Error(400, "InvalidArgument");
  found.thaw = "begun";
  return { status: 202 };
}

function headersOf({ bytes, modified, id, storageClass, accessTier, thaw }: Stored): Readonly<Record<string, string>> {
  return {
    etag: etagOf(bytes),
    "last-modified": modified.toUTCString(),
    ...(id !== "null" && { "x-amz-version-id": id }),
    ...(storageClass && { "x-amz-storage-class": storageClass }),
    ...(accessTier && { "x-amz-archive-status": accessTier }),
    ...(thaw && { "x-amz-restore": `ongoing-request="${thaw === "begun"}"` }),
  };
}

/** What a list says about an object, as XML. */
export const listedFacts = ({ bytes, modified, storageClass }: Stored): string =>
  `<Size>${bytes.length}</Size><LastModified>${modified.toISOString()}</LastModified>` +
  `<ETag>${etagOf(bytes)}</ETag><StorageClass>${storageClass ?? "STANDARD"}</StorageClass>`;

/** Hashing a whole pack for each request of a range would distort the benchmarks. */
const hashes = new WeakMap<Uint8Array, Buffer>();

function md5Of(bytes: Uint8Array): Buffer {
  const hash = hashes.get(bytes) ?? createHash("md5").update(bytes).digest();
  hashes.set(bytes, hash);
  return hash;
}

const etagOf = (bytes: Uint8Array): string => `"${md5Of(bytes).toString("hex")}"`;
