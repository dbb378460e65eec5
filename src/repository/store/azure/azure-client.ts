import type { HttpClient } from "@azure/core-rest-pipeline";
import type { TokenCredential } from "@azure/identity";
import type { ContainerClient } from "@azure/storage-blob";
import { agentFor } from "../../../system/proxies.ts";
import type { AzureAccount } from "./azure-account.ts";
import { azureServer, identityFailure } from "./azure-errors.ts";

/** Without this, the clients parse the proxy variables, and throw for a value without a scheme. The agent overrides it. */
const unusedProxy = { host: "http://unused.invalid", port: 1 };

/** Loads Azure's client, and gives it the account's credentials. It makes no request. */
export async function containerClient(account: AzureAccount, container: string): Promise<ContainerClient> {
  const { endpoint, name = "", key, sas } = account;
  const { ContainerClient, StorageSharedKeyCredential } = await import("@azure/storage-blob");
  const options = {
    // The caller retries, because it also handles truncated responses.
    retryOptions: { maxTries: 1 },
    agent: agentFor(new URL(azureServer(account).origin)),
    proxyOptions: unusedProxy,
  };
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
        found ??= new DefaultAzureCredential({
          disableInstanceDiscovery: true,
          httpClient: await proxyAwareClient(),
          proxyOptions: unusedProxy,
        });
        return await found.getToken(scopes, options);
      } catch (error) {
        throw identityFailure(error);
      }
    },
  };
}

/** One agent would not do: Entra ID is reached over HTTPS, and a managed identity over HTTP. */
async function proxyAwareClient(): Promise<HttpClient> {
  const { createDefaultHttpClient } = await import("@azure/core-rest-pipeline");
  const client = createDefaultHttpClient();
  return {
    sendRequest: async (request) =>
      await client.sendRequest(Object.assign(request, { agent: agentFor(new URL(request.url)) })),
  };
}
