import { connectionString } from "./azure-credentials.ts";
import { type Answered, type Asked, azureError, MeddlingProxy } from "./meddling-proxy.ts";

interface BlobVersion {
  readonly id: string;
  readonly bytes: Buffer;
  readonly created: Date;
  readonly modified: Date;
  readonly metadata: Readonly<Record<string, string>>;
  isCurrent: boolean;
  /** Azure reports the mode in lower case, and its client rejects any other spelling. */
  policy: { readonly until: Date; readonly mode: string } | undefined;
}

const dayMs = 24 * 3_600_000;
const isLocked = ({ policy }: BlobVersion): boolean => Number(policy?.until) > Date.now();
const immutable = azureError(409, "BlobImmutableDueToPolicy");

/** A container with versions and immutability, which Azurite lacks. It answers as Azure's documentation says. */
export class AzureContainer implements AsyncDisposable {
  readonly address = "azure://backups";
  /** Oldest first. */
  readonly versions = new Map<string, BlobVersion[]>();
  lockedDays = 30;
  /** A policy of the container refuses every overwrite too. */
  level: "version" | "container" = "version";
  /** Whether the user may set and remove policies. */
  isOwner = true;
  pageSize = 5_000;
  /** Asked before each request. */
  fault: (asked: Asked) => Answered | undefined = () => undefined;
  requests = 0;
  readonly #server: MeddlingProxy;
  #ids = 0;

  private constructor(server: MeddlingProxy) {
    this.#server = server;
    server.meddle = async (asked) => {
      server.asked.length = 0;
      this.requests++;
      const answer = this.fault(asked) ?? this.#answer(asked);
      return { ...answer, headers: { "x-ms-request-id": "1", date: new Date().toUTCString(), ...answer.headers } };
    };
  }

  /** It also points this process and its children at the container. */
  static async start(): Promise<AzureContainer> {
    const server = await MeddlingProxy.start();
    process.env.AZURE_STORAGE_CONNECTION_STRING = connectionString(server.origin);
    return new AzureContainer(server);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    delete process.env.AZURE_STORAGE_CONNECTION_STRING;
    await this.#server[Symbol.asyncDispose]();
  }

  /** Does what a lifecycle rule for previous versions does. */
  expireOldVersions(): void {
    for (const [name, versions] of this.versions) {
      const kept = versions.filter((one) => one.isCurrent || isLocked(one));
      if (kept.length > 0) this.versions.set(name, kept);
      else this.versions.delete(name);
    }
  }

  #answer(asked: Asked): Answered {
    const { method, url, headers } = asked;
    const query = url.searchParams;
    if (query.get("comp") === "list") return this.#list(query);
    if (query.has("restype")) {
      const setting =
        this.level === "version" ? "immutable-storage-with-versioning-enabled" : "has-immutability-policy";
      return { status: 200, headers: { [`x-ms-${setting}`]: "true" } };
    }
    const name = decodeURIComponent(url.pathname).split("/").slice(3).join("/");
    const id = query.get("versionid");
    const found = this.versions.get(name)?.find((one) => (id ? one.id === id : one.isCurrent));
    const until = headers["x-ms-immutability-policy-until-date"];
    const policy = until
      ? { until: new Date(String(until)), mode: String(headers["x-ms-immutability-policy-mode"]).toLowerCase() }
      : undefined;
    const isOfPolicy = query.get("comp") === "immutabilityPolicies";
    if ((policy || isOfPolicy) && !this.isOwner) return azureError(403, "AuthorizationPermissionMismatch");
    if (method === "PUT" && !isOfPolicy) return this.#put(name, asked, found, policy);
    if (!found) return azureError(404, "BlobNotFound");
    if (isOfPolicy) {
      if (found.policy?.mode === "locked" && !(policy && policy.until >= found.policy.until)) return immutable;
      found.policy = policy;
      return { status: 200 };
    }
    if (method !== "DELETE") return read(found, asked);
    if (isLocked(found)) return immutable;
    if (id) this.versions.set(name, this.versions.get(name)?.filter((one) => one !== found) ?? []);
    found.isCurrent = false;
    return { status: 202 };
  }

  #put(
    name: string,
    { headers, body }: Asked,
    found: BlobVersion | undefined,
    policy: BlobVersion["policy"],
  ): Answered {
    if (found && headers["if-none-match"] === "*") return azureError(409, "BlobAlreadyExists");
    const wanted = headers["if-match"];
    if (wanted && !(found && ["*", found.id].includes(wanted))) return azureError(412, "ConditionNotMet");
    if (found && isLocked(found) && this.level === "container") return immutable;
    if (found) found.isCurrent = false;
    const modified = new Date();
    const metadata = Object.entries(headers).filter(([header]) => header.startsWith("x-ms-meta-"));
    const version: BlobVersion = {
      id: String(++this.#ids).padStart(12, "0"),
      bytes: body,
      created: found?.created ?? modified,
      modified,
      metadata: Object.fromEntries(metadata) as Record<string, string>,
      isCurrent: true,
      policy: policy ?? { until: new Date(+modified + this.lockedDays * dayMs), mode: "locked" },
    };
    this.versions.set(name, [...(this.versions.get(name) ?? []), version]);
    return { status: 201, headers: { "x-ms-version-id": version.id } };
  }

  #list(query: URLSearchParams): Answered {
    const prefix = query.get("prefix") ?? "";
    const from = query.get("marker") ?? query.get("startFrom") ?? "";
    const withVersions = query.get("include")?.includes("versions");
    const names = [...this.versions.keys()].filter((name) => name.startsWith(prefix)).sort();
    const all = names
      .flatMap((name) => (this.versions.get(name) ?? []).map((one) => ({ name, one, marker: `${name}!${one.id}` })))
      .filter(({ one, marker }) => marker >= from && (withVersions || one.isCurrent));
    const size = Math.min(this.pageSize, Number(query.get("maxresults") ?? this.pageSize));
    const blobs = all.slice(0, size).map(({ name, one }) => listed(name, one));
    const body = `<EnumerationResults><Blobs>${blobs.join("")}</Blobs>${tag("NextMarker", all[size]?.marker)}</EnumerationResults>`;
    return { status: 200, headers: { "content-type": "application/xml" }, body };
  }
}

const tag = (name: string, value: string | number | undefined): string =>
  value === undefined ? "" : `<${name}>${value}</${name}>`;

function listed(name: string, { id, isCurrent, created, modified, bytes, policy, metadata }: BlobVersion): string {
  const properties = [
    tag("Creation-Time", created.toUTCString()),
    tag("Last-Modified", modified.toUTCString()),
    tag("Content-Length", bytes.length),
    tag("ImmutabilityPolicyUntilDate", policy?.until.toUTCString()),
    tag("ImmutabilityPolicyMode", policy?.mode),
  ];
  const pairs = Object.entries(metadata).map(([header, value]) => tag(header.slice("x-ms-meta-".length), value));
  const identity = tag("Name", name) + tag("VersionId", id) + tag("IsCurrentVersion", isCurrent ? "true" : undefined);
  return tag("Blob", identity + tag("Properties", properties.join("")) + tag("Metadata", pairs.join("")));
}

function read({ id, bytes, modified, metadata, policy }: BlobVersion, asked: Asked): Answered {
  const headers = {
    ...metadata,
    etag: id,
    "x-ms-version-id": id,
    "last-modified": modified.toUTCString(),
    ...(policy && {
      "x-ms-immutability-policy-until-date": policy.until.toUTCString(),
      "x-ms-immutability-policy-mode": policy.mode,
    }),
  };
  const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(String(asked.headers["x-ms-range"])) ?? [];
  if (from === undefined) return { status: 200, headers, body: bytes };
  if (Number(from) >= bytes.length) return azureError(416, "InvalidRange");
  const part = bytes.subarray(Number(from), Number(to) + 1);
  const range = `bytes ${from}-${Number(from) + part.length - 1}/${bytes.length}`;
  return { status: 206, headers: { ...headers, "content-range": range }, body: part };
}
