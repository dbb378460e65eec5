import type { S3ServiceException } from "@aws-sdk/client-s3";
import { RelightError, type RelightErrorOptions } from "../../../errors.ts";
import { redactUrl } from "../../../text/redact-url.ts";
import { ProxyFailure } from "../network.ts";
import { objectArchived, objectExists, objectMissing } from "../store.ts";

/** An answer that no S3 server gives. */
export class NotS3 extends Error {}

/** A truncated response body. */
export class TruncatedBody extends Error {}

type Failure = Partial<S3ServiceException> &
  Error & {
    /** The system's error code, such as "ECONNREFUSED". */
    readonly code?: string;
    /** The bucket's region. */
    readonly Region?: string;
    /** Where an archived object lies. */
    readonly StorageClass?: string;
    readonly AccessTier?: string;
    readonly $metadata?: { readonly clockSkewCorrected?: boolean };
  };

/** Connection failures. "EPROTO" and "HPE_" are left out, because they mean that the peer uses another protocol. */
const connection = /^(?:ECONN|EPIPE$|ETIMEDOUT$|EHOSTUNREACH$|ENETUNREACH$|ENOTFOUND$|EAI_AGAIN$)/;

const certificate = /CERT|^UNABLE_TO_(?:VERIFY_LEAF_SIGNATURE|GET_ISSUER)/;

export const statusOf = (error: unknown): number | undefined => (error as Failure).$metadata?.httpStatusCode;

/** True if a retry may succeed. */
export function isTransient(error: unknown): boolean {
  const { name, code = "", $metadata } = error as Failure;
  const status = $metadata?.httpStatusCode ?? 0;
  if (error instanceof TruncatedBody || name === "TimeoutError" || connection.test(code)) return true;
  if (error instanceof ProxyFailure) return error.status === undefined || error.status >= 500;
  // The upload was changed on its way.
  if (name === "BadDigest" || name === "KMS.ThrottlingException") return true;
  // Another write of the same object was under way.
  if (name === "ConditionalRequestConflict" || name === "OperationAborted") return true;
  // The client has corrected its clock from the response.
  if ($metadata?.clockSkewCorrected) return true;
  return [429, 500, 502, 503, 504].includes(status) || name === "RequestTimeout";
}

const expiredCredentials = ["ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"];
const refusedCredentials = [
  ...[
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "InvalidToken",
    "CredentialsProviderError",
    "InvalidClientTokenId",
  ],
  ...expiredCredentials,
];

export const isExpired = (error: unknown): boolean => expiredCredentials.includes((error as Failure).name);

export const areCredentialsRefused = (error: unknown): boolean => refusedCredentials.includes((error as Failure).name);

/** The credentials are good, but do not permit the request. */
export const isDenied = (error: unknown): boolean =>
  statusOf(error) === 403 && !areCredentialsRefused(error) && !isTransient(error);

/** The server or the bucket lacks the feature that was asked for. Servers say so in many ways. */
export const isUnsupported = (error: unknown): boolean =>
  [400, 404, 405, 501].includes(statusOf(error) ?? 0) &&
  !(areCredentialsRefused(error) || isTransient(error) || isElsewhere(error as Failure)) &&
  (error as Failure).name !== "NoSuchBucket";

/** A key that is disabled or deleted gives 400, and a missing permission 403. */
const isOfKms = ({ name, message = "" }: Failure): boolean => name.startsWith("KMS.") || /\bkms:[A-Z]/.test(message);

/** A read has failed for a reason that another version of the object may not have. */
export const isAboutVersion = (error: unknown): boolean =>
  isDenied(error) || isOfKms(error as Failure) || ["InvalidRange", "InvalidRequest"].includes((error as Failure).name);

/** Converts a failure that tells the state of the object `name`. Returns undefined for other failures. */
export function objectError(cause: unknown, address: string, name: string): RelightError | undefined {
  const error = cause as Failure;
  if (error.name === "NoSuchKey" || error.name === "NoSuchVersion") {
    const missing = objectMissing({ address }, name);
    if (headerOf(error, "x-amz-delete-marker") !== "true") return missing;
    const hint =
      "It was deleted, but the bucket keeps old versions. To read those, add --as-of with a time before that.";
    return new RelightError(missing.code, missing.message, { context: missing.context, hint });
  }
  if (statusOf(error) === 412) return objectExists({ address }, name);
  if (error.name !== "InvalidObjectState") return undefined;
  return objectArchived({ address }, name, error.AccessTier ?? error.StorageClass ?? "a cold storage class");
}

const headerOf = ({ $response }: Failure, name: string): string | undefined =>
  ($response?.headers as Record<string, string> | undefined)?.[name];

const isElsewhere = ({ name, $metadata }: Failure): boolean =>
  ["PermanentRedirect", "AuthorizationHeaderMalformed"].includes(name) || $metadata?.httpStatusCode === 301;

/** Returns the bucket's region if the server reports that we used the wrong one. */
export function otherRegion(cause: unknown): string | undefined {
  const error = cause as Failure;
  if (!isElsewhere(error)) return undefined;
  return error.Region ?? headerOf(error, "x-amz-bucket-region");
}

/** Converts an S3 failure into an error with a hint. `address` is "s3://bucket/prefix". */
export function storeError(cause: unknown, address: string, server = "Amazon S3"): RelightError {
  const endpoint = redactUrl(server);
  const error = cause as Failure;
  const { name, message, code = "", $metadata, $response } = error;
  const status = $metadata?.httpStatusCode;
  const failed = (text: string, options: RelightErrorOptions = {}): RelightError =>
    new RelightError("STORE_FAILED", `${address}: ${text}`, { cause, ...options });
  const denied = (
    text: string,
    hint = "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE.",
  ): RelightError => new RelightError("STORE_DENIED", `${address}: ${text}`, { cause, hint });

  if (name === "NoSuchBucket") {
    const hint = "Correct the name, or create the bucket. If it exists elsewhere, correct --s3-endpoint.";
    return new RelightError("BUCKET_NOT_FOUND", `${address}: ${endpoint} has no such bucket`, { cause, hint });
  }
  if (name === "CredentialsProviderError") return denied("no credentials for it were found");
  if (isExpired(error)) {
    const hint = "Renew them. Relight reads a credentials file again by itself, but cannot see changed variables.";
    return denied(`the credentials have expired (${name})`, hint);
  }
  if (refusedCredentials.includes(name)) return denied(`the credentials are not accepted (${name})`);
  if (name === "RequestTimeTooSkewed") {
    return failed("the clocks of this host and of the store differ too much", { hint: "Set this host's clock." });
  }
  if (isElsewhere(error)) {
    const region = otherRegion(error);
    const hint = region ? `Set AWS_REGION=${region}` : "Set AWS_REGION to the bucket's region.";
    return failed(`the bucket is in ${region ? `the region ${region}` : "another region"}`, { hint });
  }
  if (cause instanceof ProxyFailure) {
    const hint = "Check HTTPS_PROXY or HTTP_PROXY, with its user and password. Or list the store's host in NO_PROXY.";
    return failed(`${endpoint} cannot be reached: ${message}`, { hint });
  }
  if (certificate.test(code)) {
    const hint =
      "Check the server's name and certificate. For an authority of your own, set AWS_CA_BUNDLE to its file.";
    return failed(`the certificate of ${endpoint} is not trusted (${message})`, { hint });
  }
  if (isOfKms(error) && !isTransient(error)) {
    const hint = "Check that the bucket's KMS key is enabled, and allow this user kms:Decrypt and kms:GenerateDataKey.";
    return denied(`the key that the bucket is encrypted with cannot be used (${name}: ${message})`, hint);
  }
  if (status === 403) {
    // Amazon names the permission, but only to users of the bucket's own organisation.
    const [, lacking] = /perform: (s3:\w+)/.exec(message ?? "") ?? [];
    const hint = lacking
      ? `Allow this user ${lacking}.`
      : "Allow this user s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject in it.";
    return denied(`the credentials do not permit this (${name}: ${message})`, hint);
  }
  if (name === "NotImplemented") {
    return failed(`the server lacks something that a repository needs: ${message}`);
  }
  if (connection.test(code) || name === "TimeoutError") {
    const hint = "Check the network, and the address in --s3-endpoint or AWS_ENDPOINT_URL.";
    return failed(`${endpoint} cannot be reached (${code || message})`, { hint });
  }
  if (cause instanceof NotS3 || $response !== undefined ? isForeign(error) : /^(?:HPE_|EPROTO|ERR_SSL)/.test(code)) {
    const hint =
      "Correct --s3-endpoint or AWS_ENDPOINT_URL: the port of the S3 API, and http or https as the server expects.";
    return failed(`${endpoint} does not answer like an S3 server`, { hint });
  }
  if (isTransient(error)) {
    return failed(`the store is unavailable or too busy (${name}: ${message})`, {
      hint: "Run the command again later.",
    });
  }
  const hint = "Check the bucket, the credentials, --s3-endpoint and the network.";
  return failed(`${name}: ${message?.replaceAll(server, endpoint)}`, { hint });
}

/** S3 servers send their errors as XML with a code. */
const isForeign = (error: Failure): boolean =>
  error instanceof NotS3 || error.$fault === undefined || ["NotFound", "UnknownError", "Unknown"].includes(error.name);
