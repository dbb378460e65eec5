import type { Readable } from "node:stream";
import type { GetObjectCommandOutput, ListObjectVersionsCommandInput, S3Client } from "@aws-sdk/client-s3";
import type { ByteRange, ObjectVersion, Pace, StoreHistory } from "../store.ts";
import { isWrittenOnce, originalOf } from "../versions.ts";
import type { Sdk } from "./s3-client.ts";
import type { S3Connection } from "./s3-connection.ts";
import { isAboutVersion, isDenied, isUnsupported } from "./s3-errors.ts";
import { listedObject, rangeInput, readBody } from "./s3-objects.ts";

/** How many look-ups of originals are remembered. */
const keptOriginals = 10_000;

/** An object that was written while the bucket kept no versions has the id "null". */
export const isVersionId = (id: string | undefined): id is string => id !== undefined && id !== "null";

const ulidDigits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/**
 * versitygw dates an old version by its replacement, and a delete marker by the object that it hides. Its ids are ULIDs,
 * which begin with the true time. Other servers' ids have another form, and give nothing.
 */
function timeInId(id: string): { readonly modified?: Date } {
  if (!/^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(id)) return {};
  return { modified: new Date([...id.slice(0, 10)].reduce((ms, digit) => 32 * ms + ulidDigits.indexOf(digit), 0)) };
}

/** The versions in a bucket. Object Lock protects only versions, so anybody who may write can put a new one on top. */
export class S3History implements StoreHistory {
  readonly #connection: S3Connection;
  /** By name and newest version: the original's id, or undefined if the newest one is the original. */
  readonly #originals = new Map<string, Promise<string | undefined>>();
  /** The server does not list versions for this user, so reads do not ask again. */
  #isBlind = false;

  constructor(connection: S3Connection) {
    this.#connection = connection;
  }

  async list(prefix: string): Promise<readonly ObjectVersion[] | undefined> {
    const versions = await this.#connection.run((sdk, client) =>
      this.#list(sdk, client, prefix).catch((error: unknown) => {
        if (!isUnsupported(error)) throw error;
      }),
    );
    if (!versions) return undefined;
    // A bucket without versions lists each object as the version "null". So does one that got versions after the objects.
    return versions.some(({ version }) => isVersionId(version)) || (await this.#mayKeepVersions())
      ? versions
      : undefined;
  }

  async get({ name, version }: ObjectVersion, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.#connection.run(
      (sdk, client) => readBody(this.#request(sdk, client, { name, version }, range), range, pace),
      name,
    );
  }

  /** Reads an object as `Store.get` promises. In a bucket with versions, the first read of an object costs a listing. */
  async getOriginal(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.#connection.run(async (sdk, client) => {
      const newest = this.#request(sdk, client, { name }, range);
      const version = await newest.then(
        async ({ VersionId, Body }) => {
          const discard = (): void => void (Body as Readable | undefined)?.destroy();
          // The connection may break during the look-up. Reading the body then reports that.
          (Body as Readable | undefined)?.on("error", () => {});
          const other = await this.#remembered(sdk, client, name, VersionId).catch((error: unknown) => {
            discard();
            throw error;
          });
          if (other !== undefined) discard();
          return other;
        },
        // The version on top may be too short, archived, or encrypted with somebody else's key.
        (error: unknown) => (isAboutVersion(error) ? this.#lookUp(sdk, client, name) : undefined),
      );
      return await readBody(version ? this.#request(sdk, client, { name, version }, range) : newest, range, pace);
    }, name);
  }

  async #mayKeepVersions(): Promise<boolean> {
    return await this.#connection.run((sdk, client) =>
      client.send(new sdk.GetBucketVersioningCommand({ Bucket: this.#connection.bucket })).then(
        ({ Status }) => Status !== undefined,
        (error: unknown) => {
          if (!isDenied(error) && !isUnsupported(error)) throw error;
          return isDenied(error);
        },
      ),
    );
  }

  #request(
    sdk: Sdk,
    client: S3Client,
    { name, version }: { readonly name: string; readonly version?: string },
    range: ByteRange | undefined,
  ): Promise<GetObjectCommandOutput> {
    return client.send(new sdk.GetObjectCommand({ ...this.#connection.at(name, version), ...rangeInput(range) }));
  }

  async #remembered(sdk: Sdk, client: S3Client, name: string, newest: string | undefined): Promise<string | undefined> {
    if (!isVersionId(newest)) return undefined;
    const key = `${name} ${newest}`;
    if (this.#originals.size >= keptOriginals) this.#originals.clear();
    const found = this.#originals.get(key) ?? this.#lookUp(sdk, client, name);
    this.#originals.set(key, found);
    found.catch(() => this.#originals.delete(key));
    return await found;
  }

  /** Returns the id of the original, if another version lies on top of it. */
  async #lookUp(sdk: Sdk, client: S3Client, name: string): Promise<string | undefined> {
    if (this.#isBlind || !isWrittenOnce(name)) return undefined;
    try {
      const versions = (await this.#list(sdk, client, name)).filter((one) => one.name === name);
      const original = originalOf(versions);
      return original === versions.at(-1) ? undefined : original?.version;
    } catch (error) {
      if (!isUnsupported(error) && !isDenied(error)) throw error;
      this.#isBlind = true;
      return undefined;
    }
  }

  async #list(sdk: Sdk, client: S3Client, prefix: string): Promise<readonly ObjectVersion[]> {
    const connection = this.#connection;
    const found: (ObjectVersion & { readonly rank: number })[] = [];
    let input: ListObjectVersionsCommandInput = { Bucket: connection.bucket, Prefix: connection.prefix + prefix };
    for (let isLast = false; !isLast; ) {
      const page = await client.send(new sdk.ListObjectVersionsCommand(input));
      for (const { VersionId: version = "null", ETag: tag, IsLatest, ...entry } of page.Versions ?? []) {
        found.push({ ...listedObject(connection, entry), ...timeInId(version), version, tag, rank: IsLatest ? 2 : 0 });
      }
      for (const { VersionId: version = "null", IsLatest, ...entry } of page.DeleteMarkers ?? []) {
        found.push({
          ...listedObject(connection, entry),
          ...timeInId(version),
          version,
          isDeletion: true,
          rank: IsLatest ? 2 : 1,
        });
      }
      isLast = !page.IsTruncated || page.NextKeyMarker === undefined;
      input = { ...input, KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    }
    // S3 lists the newest first, and the SDK takes the markers out of that order. Times have whole seconds.
    return found
      .reverse()
      .sort((a, b) => Number(a.rank === 2) - Number(b.rank === 2) || +a.modified - +b.modified || a.rank - b.rank)
      .map(({ rank: _rank, ...version }) => version);
  }
}
