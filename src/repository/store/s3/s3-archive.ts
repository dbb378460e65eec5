import { type ArchiveState, objectMissing, type StoreArchive, type StoredObject } from "../store.ts";
import type { S3Connection } from "./s3-connection.ts";
import { headObject } from "./s3-objects.ts";

/** Glacier Flexible Retrieval, Glacier Deep Archive, and the archive tiers of Intelligent-Tiering. */
export class S3Archive implements StoreArchive {
  readonly #connection: S3Connection;

  constructor(connection: S3Connection) {
    this.#connection = connection;
  }

  async stateOf({ name, version, archiveTier }: StoredObject): Promise<ArchiveState> {
    const head = await headObject(this.#connection, name, version);
    if (head === undefined) throw objectMissing(this.#connection, name);
    if (head.Restore?.includes('ongoing-request="true"')) return "thawing";
    if (head.ArchiveStatus !== undefined) return "archived";
    return archiveTier?.isCertain && head.Restore === undefined ? "archived" : "readable";
  }

  async thaw({ name, version, archiveTier }: StoredObject, days: number): Promise<void> {
    // Intelligent-Tiering moves the object back instead of making a copy, and refuses a number of days.
    const input = {
      ...this.#connection.at(name, version),
      RestoreRequest: archiveTier?.isCertain ? { Days: days } : {},
    };
    await this.#connection.run(async (sdk, client) => {
      await client.send(new sdk.RestoreObjectCommand(input)).catch((error: Error) => {
        if (!["RestoreAlreadyInProgress", "ObjectAlreadyInActiveTierError"].includes(error.name)) throw error;
      });
    }, name);
  }
}
