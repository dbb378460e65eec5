import type { TokenCredential } from "@azure/identity";
import type { ContainerClient } from "@azure/storage-blob";
import type { AzureAccount } from "./azure-account.ts";
import { identityFailure } from "./azure-errors.ts";

/** Loads Azure's client, and gives it the account's credentials. It makes no request. */
export async function containerClient(
  { endpoint, name = "", key, sas }: AzureAccount,
  container: string,
): Promise<ContainerClient> {
  const { ContainerClient, StorageSharedKeyCredential } = await import("@azure/storage-blob");
  // The caller retries, because it also handles truncated responses.
  const options = { retryOptions: { maxTries: 1 } };
  if (endpoint === undefined) return new ContainerClient("UseDevelopmentStorage=true", container, options);
  const url = `${endpoint}/${container}`;
  if (key) return new ContainerClient(url, new StorageSharedKeyCredential(name, key), options);
  return sas ? new ContainerClient(`${url}?${sas}`, undefined, options) : new ContainerClient(url, identity(), options);
}

/** The host's identity: a service principal, a workload identity, a managed identity, or the user of `az login`. */
function identity(): TokenCredential {
  let found: TokenCredential | undefined;
  return {
    async getToken(scopes, options) {
      const { DefaultAzureCredential } = await import("@azure/identity");
      try {
        // Discovery asks Microsoft's public cloud about the authority, which a private cloud cannot reach.
        found ??= new DefaultAzureCredential({ disableInstanceDiscovery: true });
        return await found.getToken(scopes, options);
      } catch (error) {
        throw identityFailure(error);
      }
    },
  };
}
