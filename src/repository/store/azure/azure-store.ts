import { bucketAddress } from "../remote/bucket-address.ts";
import type { RemoteOptions } from "../remote/remote-connection.ts";
import { RemoteStore } from "../remote/remote-store.ts";
import type { Store } from "../store.ts";
import { findAccount } from "./azure-account.ts";
import { AzureService } from "./azure-service.ts";
import type { AzureSettings } from "./azure-settings.ts";

/** Throws USAGE for a malformed address. */
export function azureStore(address: string, options: AzureSettings & RemoteOptions = {}): Store {
  const hint =
    "Use a container name of 3 to 63 lowercase letters, digits and hyphens. Specify the storage account with --azure-account.";
  const place = bucketAddress(address, "azure://container/prefix", /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/, hint);
  const connect = async (): Promise<AzureService> =>
    await AzureService.connect(await findAccount(address, options), place.bucket);
  return new RemoteStore({ ...place, connect, leavesMarkers: true }, options);
}
