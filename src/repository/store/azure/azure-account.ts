import { RelightError } from "../../../errors.ts";
import { readSecretText } from "../../../system/files/read-limited.ts";
import type { AzureSettings } from "./azure-settings.ts";

/** A storage account. With neither a key nor a SAS, the host's identity is used. */
export interface AzureAccount {
  /** The URL of its blob service, without a slash at the end. Undefined for `UseDevelopmentStorage=true`. */
  readonly endpoint: string | undefined;
  readonly name?: string | undefined;
  readonly key?: string | undefined;
  /** Without the question mark. */
  readonly sas?: string | undefined;
  /** The settings that gave the account, for hints. */
  readonly source: string;
}

/**
 * Takes the first of: the file of credentials, the connection string, and the variables of Azure's command line. The
 * variables are skipped if they are for another account than the settings name. Throws USAGE, FILE_SYSTEM, CREDENTIALS_INVALID.
 */
export async function findAccount(
  address: string,
  { azureAccount, azureCredentials }: AzureSettings,
  env: NodeJS.ProcessEnv = process.env,
): Promise<AzureAccount> {
  if (azureCredentials) return accountIn(await readSecretText(azureCredentials), azureCredentials);
  const isMeant = (name: string | undefined): boolean => !azureAccount || !name || name === azureAccount;
  if (env.AZURE_STORAGE_CONNECTION_STRING) {
    const account = accountIn(env.AZURE_STORAGE_CONNECTION_STRING, "AZURE_STORAGE_CONNECTION_STRING");
    if (isMeant(account.name)) return account;
  }
  const variables = isMeant(env.AZURE_STORAGE_ACCOUNT) ? env : {};
  const name = azureAccount || variables.AZURE_STORAGE_ACCOUNT;
  const { AZURE_STORAGE_SERVICE_ENDPOINT: endpoint, AZURE_STORAGE_KEY: key, AZURE_STORAGE_SAS_TOKEN: sas } = variables;
  if (!name && !endpoint) {
    throw new RelightError("USAGE", `${address}: no Azure storage account specified`, {
      hint: "Set AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_ACCOUNT, or pass --azure-account.",
    });
  }
  const named = azureAccount ? "--azure-account" : "AZURE_STORAGE_ACCOUNT";
  return checked({ endpoint, name, key, sas, source: endpoint ? "AZURE_STORAGE_SERVICE_ENDPOINT" : named });
}

/** Reads a connection string or a SAS URL. The client's own parser refuses strings that Azure's other tools take. */
function accountIn(text: string, source: string): AzureAccount {
  const url = /^\s*https?:/i.test(text) ? URL.parse(text.trim()) : null;
  if (url) {
    // The URL of a container's SAS ends with the container.
    const path = url.searchParams.has("sr") ? url.pathname.replace(/\/[^/]+\/?$/, "") : url.pathname;
    return checked({ endpoint: url.origin + path, sas: url.search, source });
  }
  const parts = new Map(
    [...text.matchAll(/(\w+)\s*=([^;]*)/g)].map(([, name = "", value = ""]) => [name.toLowerCase(), value.trim()]),
  );
  if (parts.get("usedevelopmentstorage") === "true") return { endpoint: undefined, name: "devstoreaccount1", source };
  const [name, key, sas] = ["accountname", "accountkey", "sharedaccesssignature"].map((part) => parts.get(part));
  const host = { protocol: parts.get("defaultendpointsprotocol"), suffix: parts.get("endpointsuffix") };
  return checked({ endpoint: parts.get("blobendpoint"), name, key, sas, source }, host);
}

/** Completes an account. No error quotes a value, because a secret may have been put in its place. */
function checked(
  { source, ...given }: AzureAccount,
  { protocol, suffix }: { readonly protocol?: string | undefined; readonly suffix?: string | undefined } = {},
): AzureAccount {
  const invalid = (fault: string): RelightError =>
    new RelightError("CREDENTIALS_INVALID", `${source} ${fault}`, {
      hint: "Copy the storage account name or connection string from Access keys in the Azure portal.",
    });
  if (!given.name && !given.endpoint) throw invalid("must contain AccountName or BlobEndpoint");
  if (given.name && !/^[a-z0-9]{3,24}$/.test(given.name)) {
    throw invalid("contains an invalid account name (expected 3 to 24 lowercase letters and digits)");
  }
  const url = URL.parse(
    given.endpoint || `${protocol || "https"}://${given.name}.blob.${suffix || "core.windows.net"}`,
  );
  if (!url || !/^https?:$/.test(url.protocol))
    throw invalid("contains an invalid endpoint (expected an http or https URL)");
  const endpoint = url.origin + url.pathname.replace(/\/+$/, "");
  // An emulator has the account in the path.
  const name = given.name || /^([^.]+)\.blob\./.exec(url.hostname)?.[1] || url.pathname.split("/")[1] || undefined;
  const key = given.key?.trim() || undefined;
  const sas = given.sas?.trim().replace(/^\?/, "") || undefined;
  if (key && !name) throw invalid("contains an account key but no account name");
  return { endpoint, name, key, sas, source };
}
