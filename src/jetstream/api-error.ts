import { RequestError, TimeoutError } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { ApiErrorBody } from "./api-types.ts";
import { hintFor } from "./error-hints.ts";
import { permissionDenied, refusedSubject } from "./permission-denied.ts";
import { parseApiDomain } from "./stream-server.ts";

/** Turns the error of an API answer into a RelightError. */
export function apiError(subject: string, error: ApiErrorBody): RelightError {
  const context = { subject, errCode: error.err_code, httpCode: error.code };
  const description = error.description ?? `error ${error.code}`;
  switch (error.err_code) {
    case ApiErrorCode.streamNotFound:
      return new RelightError("STREAM_NOT_FOUND", `stream "${subject.split(".").at(-1)}" not found`, { context });
    case ApiErrorCode.streamOffline:
    case ApiErrorCode.streamOfflineReason:
    case ApiErrorCode.noQuorumOrUnavailable:
      return new RelightError("STREAM_OFFLINE", `${description} (${error.err_code})`, {
        context,
        hint: hintFor(error),
      });
    case ApiErrorCode.jetStreamNotEnabled:
    case ApiErrorCode.jetStreamNotEnabledForAccount:
      return new RelightError("JETSTREAM_UNAVAILABLE", description, { context });
    default: {
      const code = error.err_code === undefined ? "" : ` (${error.err_code})`;
      return new RelightError("API_ERROR", `${description}${code}`, { context, hint: hintFor(error) });
    }
  }
}

/** The error for a request that has no subscriber. For a domain, the usual cause is a leaf node that is offline. */
export function noResponders(subject: string, cause?: unknown): RelightError {
  const domain = parseApiDomain(subject);
  const hint =
    domain &&
    `Check ${Flag.jsDomain}. Make sure that the servers in domain "${domain}" are running and their leaf node connection is up.`;
  return new RelightError("JETSTREAM_UNAVAILABLE", `no responders available for ${subject}`, {
    cause,
    context: { subject },
    ...(hint && { hint }),
  });
}

/** Turns a failed request into a RelightError. */
export function requestError(subject: string, error: unknown, closed: boolean): RelightError {
  const options = { cause: error, context: { subject } };
  if (error instanceof RelightError) return error;
  if (closed) return new RelightError("CONNECTION_LOST", `connection lost during request to ${subject}`, options);
  if (error instanceof TimeoutError || (error instanceof Error && error.name === "TimeoutError")) {
    return new RelightError("TIMEOUT", `request to ${subject} timed out`, options);
  }
  if (error instanceof RequestError && error.isNoResponders()) {
    return noResponders(subject, error);
  }
  const text = error instanceof Error ? error.message : String(error);
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.message : "";
  const refused = refusedSubject(`${text} ${cause}`);
  if (refused) return permissionDenied(refused, options);
  if (/permissions? violation/i.test(`${text} ${cause}`)) {
    return new RelightError("PERMISSION_DENIED", text.includes(cause) ? text : `${text} ${cause}`, options);
  }
  if (/timeout/i.test(text)) return new RelightError("TIMEOUT", `request to ${subject} timed out`, options);
  return new RelightError("CONNECTION_LOST", `${subject}: ${text}`, options);
}

/** The error for a stream that exists but does not answer, with the server's reason. */
export function silentStream(stream: string, reason: string | undefined): RelightError {
  const why = reason === undefined ? "" : `: ${reason}`;
  const options = { context: { stream }, hint: hintFor({ description: reason ?? "" }) };
  return new RelightError("STREAM_OFFLINE", `stream "${stream}" is not responding${why}`, options);
}

/** For `retry`: whether the server has answered with one of these `err_code`s. */
export const hasErrCode =
  (...codes: readonly unknown[]) =>
  (error: unknown): boolean =>
    isRelightError(error) && codes.includes(error.context.errCode);

/** For `retry`: whether a request has got no answer, as during an election. It may have taken effect. */
export const gotNoAnswer = (error: unknown): error is RelightError =>
  isRelightError(error, "TIMEOUT", "JETSTREAM_UNAVAILABLE");

/** Whether a list request has failed as it does without a meta leader. Servers drop it until they notice that. */
export const isUnansweredList = (error: unknown): boolean =>
  isRelightError(error, "TIMEOUT") || hasErrCode(ApiErrorCode.noQuorumOrUnavailable)(error);
