import type { S3ServiceException } from "@aws-sdk/client-s3";
import { Flag } from "../../../hints/flag.ts";
import { ProxyFailure, proxyHint } from "../../../system/proxies.ts";
import { redactUrl } from "../../../text/redact-url.ts";
import { firstLine, isBusyStatus, outOfSpaceHint } from "../remote/network-failure.ts";
import { type Reason, RemoteFailure } from "../remote/remote-service.ts";
import { type Encryption, encryptionForms } from "./s3-encryption.ts";

/** An answer that no S3 server gives. */
export class NotS3 extends Error {}

/** A truncated response body. */
export class TruncatedBody extends Error {}

/** The SDK got no credentials from their source, such as STS or SSO. The store was not asked. */
export class CredentialsFailure extends Error {
  constructor(cause: unknown) {
    super("no credentials", { cause });
  }
}

type Failure = Partial<S3ServiceException> &
  Error & {
    /** The system's error code, such as "ECONNREFUSED". */
    readonly code?: string;
    /** The name that could not be resolved. */
    readonly hostname?: string;
    /** The bucket's region. */
    readonly Region?: string;
    /** Where an archived object lies. */
    readonly StorageClass?: string;
    readonly AccessTier?: string;
    /** Set if an upload has failed: the encryption that it asked for. */
    readonly upload?: Encryption;
    /** The request was signed with a wrong time, which the client has since corrected. */
    readonly isMistimed?: boolean;
  };

/** Connection failures. "EPROTO" and "HPE_" are left out, because they mean that the peer uses another protocol. */
const connection = /^(?:ECONN|EPIPE$|ETIMEDOUT$|EHOSTUNREACH$|ENETUNREACH$|ENOTFOUND$|EAI_AGAIN$)/;

const certificate = /CERT|^UNABLE_TO_(?:VERIFY_LEAF_SIGNATURE|GET_ISSUER)/;

export const statusOf = (error: unknown): number | undefined => (error as Failure).$metadata?.httpStatusCode;

/** True if a retry may succeed. */
export function isTransient(error: unknown): boolean {
  const { name, code = "", $metadata, isMistimed } = error as Failure;
  if (error instanceof TruncatedBody || name === "TimeoutError" || connection.test(code)) return true;
  if (error instanceof ProxyFailure) return error.status === undefined || error.status >= 500;
  // The upload was changed or cut short on its way.
  if (name === "BadDigest" || name === "IncompleteBody") return true;
  // KMS, STS and Wasabi say these with 400.
  if (/^(?:(?:KMS\.)?Throttling(?:Exception)?|SlowDown|Request(?:Rate)?LimitExceeded)$/.test(name)) return true;
  // Another write of the same object was under way.
  if (name === "ConditionalRequestConflict" || name === "OperationAborted") return true;
  // Servers reject the time of a signature with various codes.
  if (isMistimed && [400, 401, 403].includes($metadata?.httpStatusCode ?? 0)) return true;
  return isBusyStatus($metadata?.httpStatusCode) || name === "RequestTimeout";
}

const expiredCredentials = ["ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"];
const refusedCredentials = [
  "InvalidAccessKeyId",
  "SignatureDoesNotMatch",
  "InvalidToken",
  "InvalidClientTokenId",
  ...expiredCredentials,
];

export const areCredentialsRefused = (error: unknown): boolean => refusedCredentials.includes((error as Failure).name);

/** The server has understood the request and will not do it. Neither a retry nor another client would change that. */
export const isDeclined = (error: unknown): boolean =>
  (statusOf(error) ?? 0) >= 400 &&
  !(
    isTransient(error) ||
    areCredentialsRefused(error) ||
    isElsewhere(error as Failure) ||
    wantsHostName(error as Failure)
  );

/** The credentials are good, but do not permit the request. */
export const isDenied = (error: unknown): boolean => statusOf(error) === 403 && isDeclined(error);

/** The server or the bucket lacks the feature that was asked for. Servers say so in many ways. */
export const isUnsupported = (error: unknown): boolean =>
  [400, 404, 405, 501].includes(statusOf(error) ?? 0) &&
  isDeclined(error) &&
  (error as Failure).name !== "NoSuchBucket";

/** R2 and the S3 API of Google name a lock. Amazon says "AccessDenied". */
export const isObjectLockError = (error: unknown): boolean =>
  /^(?:ObjectLocked|RetentionPolicyNotMet|ObjectUnderActiveHold)/.test((error as Failure).name);

/** The server keeps an object that it was asked to delete. A refusal of the whole account is more than that. */
export const isRetainedObjectError = (error: unknown): boolean =>
  [400, 403, 405, 409, 423].includes(statusOf(error) ?? 0) &&
  isDeclined(error) &&
  !isForeign(error as Failure) &&
  !/^(?:AllAccessDisabled|AccountProblem|RequestTimeTooSkewed)$/.test((error as Failure).name);

/** The server's disks are full. MinIO says so with "XMinioStorageFull", and Ceph with "InsufficientCapacity". */
const isOutOfSpace = (error: unknown): boolean => statusOf(error) === 507;

/** S3 has no standard code for a full bucket. Garage and Backblaze B2 send "AccessDenied" and explain it in the message. */
export function isOverQuota(error: unknown): boolean {
  const { name, message = "", upload } = error as Failure;
  if (!upload || !isDeclined(error)) return false;
  if (isOutOfSpace(error)) return true;
  return name.endsWith("QuotaExceeded") || /\b(?:quota|storage cap) (?:is )?(?:exceeded|reached)/i.test(message);
}

/** Alibaba's OSS, Tencent's COS and Huawei's OBS say so in these ways. */
const wantsHostName = ({ name, message = "" }: Failure): boolean =>
  /^(?:SecondLevelDomainForbidden|PathStyleDomainForbidden|VirtualHostDomainRequired)$/.test(name) ||
  /\bvirtual[ -]host/i.test(message);

/** A key that is disabled or deleted gives 400, and a missing permission 403. */
const isOfKms = ({ name, message = "" }: Failure): boolean => /^kms[.:]/i.test(name) || /\bkms:[A-Z]/.test(message);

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

const lacksRegion = ({ message, $metadata }: Failure): boolean =>
  $metadata === undefined && /^(?:Region (?:is missing|not accepted)|Invalid region)/i.test(message);

const checkKeys = "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE.";
const checkCertificate =
  "Check the server's hostname and certificate. If you use a private CA, set AWS_CA_BUNDLE to the CA certificate file.";
const setRegion =
  "Set AWS_REGION to the bucket's region, such as eu-central-1. For S3-compatible storage, set --s3-endpoint.";

/** Gives the SDK's own reason. */
function credentialsFailure(cause: Failure): RemoteFailure {
  const { name, message } = cause;
  if (/^Could not load credentials from any providers/.test(message)) {
    return new RemoteFailure("no credentials", "no AWS credentials found", checkKeys, { cause });
  }
  // The arguments of a `credential_process` may be secret.
  const said = firstLine(message).replace(/Command failed: .*/, "the profile's credential_process failed");
  const words = statusOf(cause) === undefined ? said || cause.code : `${name}: ${said}`;
  const permanentReason = expiredCredentials.includes(name) ? "expired" : "no credentials";
  const reason = isTransient(cause) ? "transient" : permanentReason;
  return new RemoteFailure(reason, `failed to get AWS credentials (${words})`, credentialsHint(cause), { cause });
}

function credentialsHint(error: Failure): string {
  const { name, message, code = "" } = error;
  if (error instanceof ProxyFailure) return proxyHint;
  if (certificate.test(code)) return checkCertificate;
  if (lacksRegion(error)) return setRegion;
  if (isTransient(error))
    return "Check the network connection to the credentials provider, such as STS, and try again.";
  if (/\bSSO\b/i.test(message) || /^(?:Unauthorized|Forbidden)Exception\b/.test(message)) {
    return "Run `aws sso login` for this profile. For the agent, use credentials that refresh automatically, such as an IAM role.";
  }
  if (name === "AccessDenied" || /\bsts:AssumeRole/.test(message)) {
    return "Check the role in AWS_ROLE_ARN or the profile's role_arn. The role's trust policy must allow this identity (in Kubernetes, the pod's service account and namespace).";
  }
  return "Check the credentials source: AWS_PROFILE, AWS_ROLE_ARN with AWS_WEB_IDENTITY_TOKEN_FILE, or the container's IAM role.";
}

/** Classifies a failed request, with a message and a hint. `server` is the endpoint as configured. */
export function s3Failure(cause: unknown, server = "Amazon S3"): RemoteFailure {
  if (cause instanceof CredentialsFailure) return credentialsFailure(cause.cause as Failure);
  const error = cause as Failure;
  const endpoint = redactUrl(server);
  // The first match wins. Specific causes come first, because many of them share HTTP 403 with a missing permission.
  const { reason, text, hint } =
    diagnoseObject(error, endpoint) ??
    diagnoseClientSettings(error, endpoint) ??
    diagnoseProxyOrTls(error, endpoint) ??
    diagnoseEncryption(error) ??
    diagnoseRefusal(error) ??
    diagnoseConnection(error, server) ??
    diagnoseResponse(error, server);
  return new RemoteFailure(isTransient(error) ? "transient" : reason, text, hint, { cause });
}

interface Diagnosis {
  readonly reason: Reason;
  readonly text: string;
  readonly hint: string | undefined;
}

const diagnosis = (reason: Reason, text: string, hint?: string): Diagnosis => ({ reason, text, hint });

/** The SDK fills in "UnknownError" if a reply has a code but no message. */
const replyText = ({ name, message }: Failure): string => (message === "UnknownError" ? name : `${name}: ${message}`);

/** The object cannot be addressed, or its state does not allow the request. */
function diagnoseObject(error: Failure, endpoint: string): Diagnosis | undefined {
  const { name } = error;
  const status = statusOf(error);
  if (name === "NoSuchKey" || name === "NoSuchVersion") {
    const hint = `The object was deleted, but the bucket is versioned. To read the previous version, pass ${Flag.asOf} with a time before the deletion.`;
    return diagnosis("missing", replyText(error), headerOf(error, "x-amz-delete-marker") === "true" ? hint : undefined);
  }
  if (wantsHostName(error)) {
    const hint = "Set --s3-addressing (`s3_addressing` in the configuration file) to virtual.";
    return diagnosis("unusable", `${endpoint} requires virtual-hosted addressing (${replyText(error)})`, hint);
  }
  if (isObjectLockError(error)) return diagnosis("locked", `the object is locked (${name})`);
  if (status === 412) return diagnosis("exists", replyText(error));
  if (status === 416) return diagnosis("past the end", replyText(error));
  if (name === "InvalidObjectState") {
    return diagnosis("archived", error.AccessTier ?? error.StorageClass ?? "a cold storage class");
  }
  return undefined;
}

/** The bucket name, the region, the credentials or the clock are wrong. */
function diagnoseClientSettings(error: Failure, endpoint: string): Diagnosis | undefined {
  const { name, message } = error;
  if (name === "NoSuchBucket") {
    const hint =
      "Check the bucket name, or create the bucket. If the bucket is on another server, update --s3-endpoint.";
    return diagnosis("no bucket", `bucket not found at ${endpoint}`, hint);
  }
  if (lacksRegion(error))
    return diagnosis("unusable", `the AWS region is missing or invalid (${firstLine(message)})`, setRegion);
  if (expiredCredentials.includes(name)) {
    const hint =
      "Renew the credentials. Relight reloads credentials files automatically, but must be restarted if environment variables change.";
    return diagnosis("expired", `the credentials have expired (${name})`, hint);
  }
  if (areCredentialsRefused(error)) return diagnosis("credentials", `authentication failed (${name})`, checkKeys);
  if (name === "RequestTimeTooSkewed") {
    return diagnosis(
      "unusable",
      "the clock skew between this host and the S3 server is too large",
      "Synchronize the system clock.",
    );
  }
  if (isElsewhere(error)) {
    const region = otherRegion(error);
    const hint = region ? `Set AWS_REGION=${region}` : "Set AWS_REGION to the bucket's region.";
    return diagnosis("unusable", `the bucket is in ${region ? `region ${region}` : "another region"}`, hint);
  }
  return undefined;
}

function diagnoseProxyOrTls(error: Failure, endpoint: string): Diagnosis | undefined {
  const { message, code = "" } = error;
  if (error instanceof ProxyFailure) {
    return diagnosis("unusable", `${endpoint} is unreachable: ${message}`, proxyHint);
  }
  if (certificate.test(code)) {
    // After a semicolon Node recommends one of its own flags.
    return diagnosis(
      "unusable",
      `the TLS certificate of ${endpoint} is not trusted (${message.split(";")[0]})`,
      checkCertificate,
    );
  }
  return undefined;
}

function diagnoseEncryption(error: Failure): Diagnosis | undefined {
  const { message } = error;
  if (isOfKms(error) && !isTransient(error)) {
    const key = error.upload?.SSEKMSKeyId ? `the KMS key set in ${encryptionSetting}` : "the bucket's KMS key";
    const hint = `Check that ${key} exists and is enabled, and grant kms:Decrypt and kms:GenerateDataKey to this user.`;
    return diagnosis("permission", `cannot use the bucket's KMS key (${replyText(error)})`, hint);
  }
  const isRejectedUpload = error.upload && statusOf(error) !== 403 && isDeclined(error);
  if (isRejectedUpload && /encrypt|\bKMS\b|\bSSE\b/i.test(message)) {
    const text = `upload rejected because of the server-side encryption setting (${replyText(error)})`;
    return diagnosis(
      "other",
      text,
      `Set ${encryptionSetting} to a value that the server supports: ${encryptionForms}.`,
    );
  }
  return undefined;
}

function diagnoseRefusal(error: Failure): Diagnosis | undefined {
  const { name, message } = error;
  const status = statusOf(error);
  if (isOutOfSpace(error))
    return diagnosis("other", `the S3 server is out of disk space (${replyText(error)})`, outOfSpaceHint);
  if (isOverQuota(error)) {
    const hint =
      "Raise the storage quota of the bucket or account first, because pruning also writes to the bucket. Then delete old snapshots and prune to free up space.";
    return diagnosis(status === 403 ? "permission" : "other", `storage quota exceeded (${replyText(error)})`, hint);
  }
  if (status === 403 && error.upload) {
    return diagnosis("permission", `upload denied (${replyText(error)})`, uploadHint(error));
  }
  if (status === 403) {
    // Amazon names the permission, but only to users of the bucket's own organisation.
    const [, lacking] = /perform: (s3:\w+)/.exec(message ?? "") ?? [];
    const hint = lacking
      ? `Grant ${lacking} to this user.`
      : "Grant this user s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on its objects.";
    return diagnosis("permission", `access denied (${replyText(error)})`, hint);
  }
  if (name === "NotImplemented") {
    return diagnosis("other", `the S3 server does not support a required feature: ${message}`);
  }
  return undefined;
}

function diagnoseConnection(error: Failure, server: string): Diagnosis | undefined {
  const { name, message, hostname, code = "" } = error;
  if (!connection.test(code) && name !== "TimeoutError") return undefined;
  if (hostname?.endsWith(`.${URL.parse(server)?.hostname}`)) {
    const hint =
      "Check the network connection, the bucket name and --s3-endpoint. If the server does not support virtual-hosted addressing, set --s3-addressing to path.";
    return diagnosis("unusable", `${hostname} is unreachable (${code})`, hint);
  }
  const hint =
    "Check the network connection and the URL in --s3-endpoint or AWS_ENDPOINT_URL, including the scheme (http or https).";
  return diagnosis("unusable", `${redactUrl(server)} is unreachable (${code || message})`, hint);
}

/** The fallback: an overloaded server, one that does not speak S3, or an unknown error. */
function diagnoseResponse(error: Failure, server: string): Diagnosis {
  const { code = "", $response } = error;
  const status = statusOf(error);
  const endpoint = redactUrl(server);
  if (isBusyStatus(status) && isForeign(error)) {
    const hint = "Try again later. If the error persists, check --s3-endpoint and any proxy in front of the S3 server.";
    return diagnosis("transient", `the storage service is unavailable or overloaded (HTTP ${status})`, hint);
  }
  const hasResponse = $response !== undefined || error instanceof NotS3;
  const isOtherProtocol = hasResponse ? isForeign(error) : /^(?:HPE_|EPROTO|ERR_SSL)/.test(code);
  if (isOtherProtocol) {
    const hint =
      "Check that --s3-endpoint or AWS_ENDPOINT_URL uses the S3 API port and the correct scheme (http or https).";
    return diagnosis("unusable", `unexpected response from ${endpoint}: not a valid S3 endpoint`, hint);
  }
  if (isTransient(error)) {
    return diagnosis(
      "transient",
      `the storage service is unavailable or overloaded (${replyText(error)})`,
      "Try again later.",
    );
  }
  const hint = "Check the bucket name, the credentials, --s3-endpoint and the network connection.";
  return diagnosis("other", replyText(error).replaceAll(server, endpoint), hint);
}

const encryptionSetting = "--s3-encryption (`s3_encryption` in the configuration file)";

/** A policy that demands a header gives the same answer as a missing permission. At most Amazon tells them apart. */
function uploadHint({ message, upload }: Failure): string {
  const [, lacking = "s3:PutObject"] = /perform: (s3:\w+)/.exec(message) ?? [];
  if (lacking !== "s3:PutObject") return `Grant ${lacking} to this user.`;
  const demand = upload?.ServerSideEncryption
    ? `server-side encryption other than ${upload.SSEKMSKeyId ?? upload.ServerSideEncryption}`
    : "the x-amz-server-side-encryption header";
  return `If the bucket policy requires ${demand}, set ${encryptionSetting} to the required value (AES256, aws:kms, aws:kms:dsse or a KMS key). Otherwise, grant ${lacking} to this user.`;
}

/** S3 servers send their errors as XML with a code. */
const isForeign = (error: Failure): boolean =>
  error instanceof NotS3 || error.$fault === undefined || ["NotFound", "UnknownError", "Unknown"].includes(error.name);
