import { bucketAddress } from "../remote/bucket-address.ts";
import type { RemoteOptions } from "../remote/remote-connection.ts";
import { RemoteStore } from "../remote/remote-store.ts";
import type { Store } from "../store.ts";
import { GcsClient } from "./gcs-client.ts";
import { GcsService } from "./gcs-service.ts";
import type { GcsSettings } from "./gcs-settings.ts";

/** Throws USAGE for a malformed address. */
export function gcsStore(address: string, options: GcsSettings & RemoteOptions = {}): Store {
  const hint = "Use a bucket name of at least 3 characters: lowercase letters, digits, dots, hyphens and underscores.";
  const place = bucketAddress(address, "gs://bucket/prefix", /^[a-z0-9][a-z0-9._-]+[a-z0-9]$/, hint);
  const connect = async (): Promise<GcsService> => new GcsService(await GcsClient.load(options), place.bucket);
  return new RemoteStore({ ...place, connect }, options);
}
