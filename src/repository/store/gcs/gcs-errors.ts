import { brokenConnection, firstLine, foreignAnswer, networkFailure, type Server } from "../remote/network-failure.ts";
import { RemoteFailure } from "../remote/remote-service.ts";

interface GcsError extends Error {
  /** The status, or the system's code. */
  readonly code?: string | number;
  readonly response?: { readonly status: number; readonly data?: unknown };
}

interface ApiError {
  readonly message?: string;
  readonly errors?: readonly { readonly reason?: string }[];
}

/** The error in the body of an answer, if that is JSON. Downloads have plain text. */
function apiErrorIn(data: unknown): ApiError | undefined {
  try {
    return ((typeof data === "string" ? JSON.parse(data) : data) as { readonly error?: ApiError }).error;
  } catch {
    return undefined;
  }
}

/** A 404 is "missing", whether the object or the bucket is. */
export function gcsFailure(cause: unknown, server: Server): RemoteFailure {
  const { name, message, code, response } = cause as GcsError;
  const status = response?.status;
  const api = apiErrorIn(response?.data);
  const reason = api?.errors?.[0]?.reason ?? "";
  const isPage = typeof response?.data === "string" && /^\s*<(?:!doctype|html)/i.test(response.data);
  const words = [status, isPage ? "" : firstLine(api?.message ?? message)].filter(Boolean).join(": ");
  const common = networkFailure(server, { code: String(code), status, words });
  if (common) return common;
  if (status === undefined && (name === "AbortError" || /premature close|aborted/i.test(message))) {
    return brokenConnection(server);
  }
  if (isPage) return foreignAnswer(server);
  if (status === 404) return new RemoteFailure("missing", words);
  if (status === 412) return new RemoteFailure("exists", words);
  if (status === 416) return new RemoteFailure("past the end", words);
  // Another write of the same object was under way, or the body was changed on its way.
  if (status === 409 || (status === 400 && /MD5/.test(words)) || /rateLimitExceeded$/i.test(reason)) {
    return new RemoteFailure("transient", words, "Try again later.");
  }
  if (status === 401) {
    const hint = "Check GOOGLE_APPLICATION_CREDENTIALS and the system clock.";
    return new RemoteFailure("credentials", `authentication failed (${words})`, hint);
  }
  if (/^(?:retentionPolicyNotMet|objectUnderActiveHold)$/.test(reason)) return new RemoteFailure("locked", words);
  if (status === 403 && /^(?:|forbidden|insufficientPermissions)$/.test(reason)) {
    const hint = "Grant the Storage Object User role on the bucket to this account.";
    return new RemoteFailure("permission", `access denied (${words})`, hint);
  }
  if (status === 403) return new RemoteFailure("credentials", `request rejected (${words})`);
  return new RemoteFailure(
    "other",
    words,
    `Check the bucket name, the credentials, ${server.setting} and the network connection.`,
  );
}

/** Why the credentials gave no token. */
export function tokenFailure(cause: unknown, file = "the credentials file"): RemoteFailure {
  const { message } = cause as Error;
  const hint =
    "Set GOOGLE_APPLICATION_CREDENTIALS to a credentials file, or use a workload identity, an attached service account or gcloud auth application-default login.";
  const failure = (text: string): RemoteFailure => new RemoteFailure("no credentials", text, hint);
  if (/^Could not load the default credentials/.test(message)) return failure("no Google Cloud credentials found");
  // The parser's message quotes the file.
  if (/JSON|Unexpected token/.test(message)) return failure(`${file} does not contain valid Google Cloud credentials`);
  return failure(`failed to get a Google Cloud access token (${firstLine(message)})`);
}
