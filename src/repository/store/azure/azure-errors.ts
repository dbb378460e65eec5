import { systemClock } from "../../../system/clock.ts";
import { timeText } from "../../../text/text.ts";
import { brokenConnection, firstLine, foreignAnswer, networkFailure, type Server } from "../remote/network-failure.ts";
import { type Reason, RemoteFailure } from "../remote/remote-service.ts";
import type { AzureAccount } from "./azure-account.ts";

interface AzureError extends Error {
  /** Azure's code, the client's or the system's. */
  readonly code?: string;
  readonly statusCode?: number;
  readonly response?: { readonly headers?: { get(name: string): string | undefined } };
}

const reasons: Readonly<Record<string, Reason>> = {
  BlobNotFound: "missing",
  BlobAlreadyExists: "exists",
  ConditionNotMet: "exists",
  InvalidRange: "past the end",
  BlobImmutableDueToPolicy: "locked",
  BlobImmutableDueToLegalHold: "locked",
  LeaseIdMissing: "locked",
  SnapshotsPresent: "locked",
  // The body was changed on its way.
  Md5Mismatch: "transient",
};

/** Azure refuses these although it knows who asks. */
const notPermitted = /^(?:Authorization(?:Permission|ResourceType)Mismatch|UnauthorizedBlobOverwrite)$/;

export const azureServer = ({ endpoint = "http://127.0.0.1:10000", source }: AzureAccount): Server => ({
  origin: new URL(endpoint).origin,
  product: "Azure Blob Storage",
  setting: source,
});

export function azureFailure(cause: unknown, account: AzureAccount): RemoteFailure {
  const { name, message, statusCode: status, response, code: own = "" } = cause as AzureError;
  // An answer to HEAD has its code only in a header.
  const code = response?.headers?.get("x-ms-error-code") ?? own;
  const words = [code || status, status === undefined || code === "" ? "" : firstLine(message)]
    .filter(Boolean)
    .join(": ");
  const server = azureServer(account);
  const reason = reasons[code];
  if (reason) return new RemoteFailure(reason, words);
  if (code === "BlobArchived" || code === "BlobBeingRehydrated") return new RemoteFailure("archived", "Archive");
  if (code === "ContainerNotFound" || code === "ContainerBeingDeleted") {
    const hint = `Check the container name, or create the container. If it belongs to another storage account, update ${account.source}.`;
    return new RemoteFailure("no bucket", `container not found at ${account.endpoint ?? server.origin}`, hint);
  }
  const common = networkFailure(server, { code, status, words: status === undefined ? firstLine(message) : words });
  if (common) return common;
  // The client reports a body that ends early in these two ways.
  if (name === "AbortError" || /^Data corruption failure/.test(message)) return brokenConnection(server);
  const isAzure = response?.headers?.get("x-ms-request-id") !== undefined;
  if (code === "PARSE_ERROR" && (isAzure || response === undefined)) return brokenConnection(server);
  if (name === "RangeError" || (status !== undefined && !isAzure)) return foreignAnswer(server);
  if (notPermitted.test(code)) {
    const hint = account.sas
      ? "Use a container SAS token with read, create, write, delete and list permissions (rcwdl)."
      : "Assign the Storage Blob Data Contributor role on the container to this identity.";
    return new RemoteFailure("permission", `access denied (${code})`, hint);
  }
  if (status === 401 || status === 403) {
    return new RemoteFailure("credentials", `authentication failed (${code})`, refusalHint(account, code));
  }
  const hint = `Check the container name, ${account.source} and the network connection.`;
  return new RemoteFailure("other", status === undefined ? firstLine(message) : words, hint);
}

function refusalHint({ key, sas }: AzureAccount, code: string): string {
  const expiry = new Date(new URLSearchParams(sas).get("se") ?? "");
  if (!key && expiry.getTime() < systemClock.now())
    return `The SAS token expired at ${timeText(expiry.toISOString())}. Generate a new token.`;
  if (code === "KeyBasedAuthenticationNotPermitted")
    return "Shared key access is disabled for this storage account. Use a Microsoft Entra identity.";
  const tokenSource = sas ? "the SAS token" : "the identity's tenant";
  const what = key ? "the account key, the system clock" : tokenSource;
  return `Check ${what} and the storage account's firewall rules.`;
}

/** Why no token could be had for the host's identity. */
export function identityFailure(cause: unknown): RemoteFailure {
  const { name, message } = cause as Error;
  // The client lists every kind of identity that it has tried. A refusal by Entra ID is the line that matters.
  const [refusal] = /AADSTS\d+.*/.exec(message) ?? [];
  if (refusal === undefined && /^(?:AggregateAuthentication|CredentialUnavailable)Error$/.test(name)) {
    const hint =
      "Set AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or use a workload identity, a managed identity or az login. To debug identity errors, set AZURE_LOG_LEVEL=warning.";
    return new RemoteFailure("no credentials", "no Azure credentials found", hint);
  }
  const hint = "Check AZURE_CLIENT_ID, AZURE_TENANT_ID, the client credential and the network connection.";
  return new RemoteFailure(
    "no credentials",
    `failed to get an Azure access token (${firstLine(refusal ?? message)})`,
    hint,
  );
}
