import { systemClock } from "../../../system/clock.ts";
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

export const serverOf = ({ endpoint = "http://127.0.0.1:10000", source }: AzureAccount): Server => ({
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
  const server = serverOf(account);
  const reason = reasons[code];
  if (reason) return new RemoteFailure(reason, words);
  if (code === "BlobArchived" || code === "BlobBeingRehydrated") return new RemoteFailure("archived", "Archive");
  if (code === "ContainerNotFound" || code === "ContainerBeingDeleted") {
    const hint = `Correct the name, or create the container. If it is in another account, correct ${account.source}.`;
    return new RemoteFailure("no bucket", `${account.endpoint ?? server.origin} has no such container`, hint);
  }
  const common = networkFailure(server, { code, status, words });
  if (common) return common;
  // The client reports a body that ends early in these two ways.
  if (name === "AbortError" || /^Data corruption failure/.test(message)) return brokenConnection(server);
  const isAzure = response?.headers?.get("x-ms-request-id") !== undefined;
  if (code === "PARSE_ERROR" && (isAzure || response === undefined)) return brokenConnection(server);
  if (name === "RangeError" || (status !== undefined && !isAzure)) return foreignAnswer(server);
  if (notPermitted.test(code)) {
    const hint = account.sas
      ? "Use a SAS for the container with the permissions to read, create, write, delete and list (rcwdl)."
      : "Give this identity the role Storage Blob Data Contributor on the container.";
    return new RemoteFailure("permission", `the credentials do not permit this (${code})`, hint);
  }
  if (status === 401 || status === 403) {
    return new RemoteFailure("credentials", `the credentials are not accepted (${code})`, refusalHint(account, code));
  }
  const hint = `Check the container, ${account.source} and the network.`;
  return new RemoteFailure("other", status === undefined ? firstLine(message) : words, hint);
}

function refusalHint({ key, sas }: AzureAccount, code: string): string {
  const expiry = new Date(new URLSearchParams(sas).get("se") ?? "");
  if (!key && expiry.getTime() < systemClock.now())
    return `The SAS expired at ${expiry.toISOString()}. Make a new one.`;
  if (code === "KeyBasedAuthenticationNotPermitted") return "The account allows no keys. Use an identity.";
  const what = key ? "the account's key, this host's clock" : sas ? "the SAS" : "the identity's tenant";
  return `Check ${what}, and whether the account's firewall admits this host.`;
}

/** Why no token could be had for the host's identity. */
export function identityFailure(cause: unknown): RemoteFailure {
  const { name, message } = cause as Error;
  // The client lists every kind of identity that it has tried. A refusal by Entra ID is the line that matters.
  const [refusal] = /AADSTS\d+.*/.exec(message) ?? [];
  if (refusal === undefined && /^(?:AggregateAuthentication|CredentialUnavailable)Error$/.test(name)) {
    const hint =
      "Set AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN. Or give this host an identity: a workload identity, a managed identity, or az login. To see why an identity fails, set AZURE_LOG_LEVEL=warning.";
    return new RemoteFailure("no credentials", "no credentials for it were found", hint);
  }
  const hint = "Check AZURE_CLIENT_ID and AZURE_TENANT_ID, the identity's credential, and the network.";
  return new RemoteFailure("no credentials", `the identity got no token (${firstLine(refusal ?? message)})`, hint);
}
