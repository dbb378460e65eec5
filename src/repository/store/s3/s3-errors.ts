import type { S3ServiceException } from "@aws-sdk/client-s3";
import { Flag } from "../../../hints/flag.ts";
import { ProxyFailure } from "../../../system/proxies.ts";
import { redactUrl } from "../../../text/redact-url.ts";
import { firstLine, isBusyStatus } from "../remote/network-failure.ts";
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
    readonly $metadata?: { readonly clockSkewCorrected?: boolean };
  };

/** Connection failures. "EPROTO" and "HPE_" are left out, because they mean that the peer uses another protocol. */
const connection = /^(?:ECONN|EPIPE$|ETIMEDOUT$|EHOSTUNREACH$|ENETUNREACH$|ENOTFOUND$|EAI_AGAIN$)/;

const certificate = /CERT|^UNABLE_TO_(?:VERIFY_LEAF_SIGNATURE|GET_ISSUER)/;

export const statusOf = (error: unknown): number | undefined => (error as Failure).$metadata?.httpStatusCode;

/** True if a retry may succeed. */
export function isTransient(error: unknown): boolean {
  const { name, code = "", $metadata } = error as Failure;
  if (error instanceof TruncatedBody || name === "TimeoutError" || connection.test(code)) return true;
  if (error instanceof ProxyFailure) return error.status === undefined || error.status >= 500;
  // The upload was changed or cut short on its way.
  if (name === "BadDigest" || name === "IncompleteBody") return true;
  // KMS, STS and Wasabi say these with 400.
  if (/^(?:(?:KMS\.)?Throttling(?:Exception)?|SlowDown|Request(?:Rate)?LimitExceeded)$/.test(name)) return true;
  // Another write of the same object was under way.
  if (name === "ConditionalRequestConflict" || name === "OperationAborted") return true;
  // The client has corrected its clock from the response.
  if ($metadata?.clockSkewCorrected) return true;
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
export const isLocked = (error: unknown): boolean =>
  /^(?:ObjectLocked|RetentionPolicyNotMet|ObjectUnderActiveHold)/.test((error as Failure).name);

/** The server keeps an object that it was asked to delete. A refusal of the whole account is more than that. */
export const isKept = (error: unknown): boolean =>
  [400, 403, 405, 409, 423].includes(statusOf(error) ?? 0) &&
  isDeclined(error) &&
  !isForeign(error as Failure) &&
  !/^(?:AllAccessDisabled|AccountProblem|RequestTimeTooSkewed)$/.test((error as Failure).name);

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
const checkProxy = "Check HTTPS_PROXY or HTTP_PROXY, with its user and password. Or list the host in NO_PROXY.";
const checkCertificate =
  "Check the server's name and certificate. For an authority of your own, set AWS_CA_BUNDLE to its file.";
const setRegion =
  "Set AWS_REGION to the bucket's region, such as eu-central-1. For a server other than Amazon's, set --s3-endpoint.";

/** Gives the SDK's own reason. */
function credentialsFailure(cause: Failure): RemoteFailure {
  const { name, message } = cause;
  if (/^Could not load credentials from any providers/.test(message)) {
    return new RemoteFailure("no credentials", "no credentials for it were found", checkKeys, { cause });
  }
  // The arguments of a `credential_process` may be secret.
  const said = firstLine(message).replace(/Command failed: .*/, "the profile's credential_process has failed");
  const words = statusOf(cause) === undefined ? said || cause.code : `${name}: ${said}`;
  const reason = isTransient(cause) ? "transient" : expiredCredentials.includes(name) ? "expired" : "no credentials";
  return new RemoteFailure(reason, `no credentials could be obtained (${words})`, credentialsHint(cause), { cause });
}

function credentialsHint(error: Failure): string {
  const { name, message, code = "" } = error;
  if (error instanceof ProxyFailure) return checkProxy;
  if (certificate.test(code)) return checkCertificate;
  if (lacksRegion(error)) return setRegion;
  if (isTransient(error)) return "Check the network to the service that issues them, such as STS, and try again.";
  if (/\bSSO\b/i.test(message) || /^(?:Unauthorized|Forbidden)Exception\b/.test(message)) {
    return "Sign in again with `aws sso login`, for the same profile. An agent needs credentials that renew themselves, such as a role.";
  }
  if (name === "AccessDenied" || /\bsts:AssumeRole/.test(message)) {
    return "Check the role in AWS_ROLE_ARN or the profile's role_arn. Its trust policy must admit this identity: in Kubernetes, the pod's service account and namespace.";
  }
  return "Check the source of the credentials: AWS_PROFILE, or AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, or the container's role.";
}

/** Says why a request has failed, with a hint. `server` is the endpoint, as it was given. */
export function s3Failure(cause: unknown, server = "Amazon S3"): RemoteFailure {
  if (cause instanceof CredentialsFailure) return credentialsFailure(cause.cause as Failure);
  const endpoint = redactUrl(server);
  const error = cause as Failure;
  const { name, message, code = "", $metadata, $response } = error;
  const status = $metadata?.httpStatusCode;
  const failure = (reason: Reason, text: string, hint?: string): RemoteFailure =>
    new RemoteFailure(isTransient(error) ? "transient" : reason, text, hint, { cause });

  if (name === "NoSuchKey" || name === "NoSuchVersion") {
    const hint = `It was deleted, but the bucket keeps old versions. To read those, add ${Flag.asOf} with a time before that.`;
    return failure(
      "missing",
      `${name}: ${message}`,
      headerOf(error, "x-amz-delete-marker") === "true" ? hint : undefined,
    );
  }
  if (wantsHostName(error)) {
    const hint = "Set --s3-addressing (`s3 addressing` in the agent's file) to virtual.";
    return failure("unusable", `${endpoint} wants the bucket in the host name (${name}: ${message})`, hint);
  }
  if (isLocked(error)) return failure("locked", `the object is locked (${name})`);
  if (status === 412) return failure("exists", `${name}: ${message}`);
  if (status === 416) return failure("past the end", `${name}: ${message}`);
  if (name === "InvalidObjectState") {
    return failure("archived", error.AccessTier ?? error.StorageClass ?? "a cold storage class");
  }
  if (name === "NoSuchBucket") {
    const hint = "Correct the name, or create the bucket. If it exists elsewhere, correct --s3-endpoint.";
    return failure("no bucket", `${endpoint} has no such bucket`, hint);
  }
  if (lacksRegion(error)) return failure("unusable", `no usable region is set (${firstLine(message)})`, setRegion);
  if (expiredCredentials.includes(name)) {
    const hint = "Renew them. Relight reads a credentials file again by itself, but cannot see changed variables.";
    return failure("expired", `the credentials have expired (${name})`, hint);
  }
  if (areCredentialsRefused(error))
    return failure("credentials", `the credentials are not accepted (${name})`, checkKeys);
  if (name === "RequestTimeTooSkewed") {
    return failure("unusable", "the clocks of this host and of the store differ too much", "Set this host's clock.");
  }
  if (isElsewhere(error)) {
    const region = otherRegion(error);
    const hint = region ? `Set AWS_REGION=${region}` : "Set AWS_REGION to the bucket's region.";
    return failure("unusable", `the bucket is in ${region ? `the region ${region}` : "another region"}`, hint);
  }
  if (cause instanceof ProxyFailure) {
    return failure("unusable", `${endpoint} cannot be reached: ${message}`, checkProxy);
  }
  if (certificate.test(code)) {
    // After a semicolon Node recommends one of its own flags.
    return failure(
      "unusable",
      `the certificate of ${endpoint} is not trusted (${message.split(";")[0]})`,
      checkCertificate,
    );
  }
  if (isOfKms(error) && !isTransient(error)) {
    const key = error.upload?.SSEKMSKeyId ? `the KMS key of ${encryptionSetting}` : "the bucket's KMS key";
    const hint = `Check that ${key} exists and is enabled, and allow this user kms:Decrypt and kms:GenerateDataKey.`;
    return failure(
      "permission",
      `the key that the bucket is encrypted with cannot be used (${name}: ${message})`,
      hint,
    );
  }
  if (error.upload && status !== 403 && isDeclined(error) && /encrypt|\bKMS\b|\bSSE\b/i.test(message)) {
    const text = `the store refuses the upload for its server-side encryption (${name}: ${message})`;
    return failure("other", text, `Set ${encryptionSetting} to what the server takes: ${encryptionForms}.`);
  }
  if (status === 403 && error.upload) {
    return failure("permission", `the store refuses the upload (${name}: ${message})`, uploadHint(error));
  }
  if (status === 403) {
    // Amazon names the permission, but only to users of the bucket's own organisation.
    const [, lacking] = /perform: (s3:\w+)/.exec(message ?? "") ?? [];
    const hint = lacking
      ? `Allow this user ${lacking}.`
      : "Allow this user s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject in it.";
    return failure("permission", `the credentials do not permit this (${name}: ${message})`, hint);
  }
  if (name === "NotImplemented") {
    return failure("other", `the server lacks something that a repository needs: ${message}`);
  }
  if (connection.test(code) || name === "TimeoutError") {
    const { hostname } = error;
    if (hostname?.endsWith(`.${URL.parse(server)?.hostname}`)) {
      const hint =
        "Check the network, the bucket's name and --s3-endpoint. If the server has no host names for buckets, set --s3-addressing to path.";
      return failure("unusable", `${hostname} cannot be reached (${code})`, hint);
    }
    const hint =
      "Check the network, and the address in --s3-endpoint or AWS_ENDPOINT_URL, with https or http as the server expects.";
    return failure("unusable", `${endpoint} cannot be reached (${code || message})`, hint);
  }
  if (isBusyStatus(status) && isForeign(error)) {
    const hint = "Run the command again later. If this lasts, check --s3-endpoint and any proxy before the store.";
    return failure("transient", `the store is unavailable or too busy (status ${status})`, hint);
  }
  if (cause instanceof NotS3 || $response !== undefined ? isForeign(error) : /^(?:HPE_|EPROTO|ERR_SSL)/.test(code)) {
    const hint =
      "Correct --s3-endpoint or AWS_ENDPOINT_URL: the port of the S3 API, and http or https as the server expects.";
    return failure("unusable", `${endpoint} does not answer like an S3 server`, hint);
  }
  if (isTransient(error)) {
    return failure(
      "transient",
      `the store is unavailable or too busy (${name}: ${message})`,
      "Run the command again later.",
    );
  }
  const hint = "Check the bucket, the credentials, --s3-endpoint and the network.";
  return failure("other", `${name}: ${message?.replaceAll(server, endpoint)}`, hint);
}

const encryptionSetting = "--s3-encryption (`s3 encryption` in the agent's file)";

/** A policy that demands a header gives the same answer as a missing permission. At most Amazon tells them apart. */
function uploadHint({ message, upload }: Failure): string {
  const [, lacking = "s3:PutObject"] = /perform: (s3:\w+)/.exec(message) ?? [];
  if (lacking !== "s3:PutObject") return `Allow this user ${lacking}.`;
  const demand = upload?.ServerSideEncryption
    ? `another server-side encryption than ${upload.SSEKMSKeyId ?? upload.ServerSideEncryption}`
    : "the header x-amz-server-side-encryption";
  return `The bucket's policy may demand ${demand}. Then set ${encryptionSetting} to AES256 or a KMS key, as it demands. Otherwise allow this user ${lacking}.`;
}

/** S3 servers send their errors as XML with a code. */
const isForeign = (error: Failure): boolean =>
  error instanceof NotS3 || error.$fault === undefined || ["NotFound", "UnknownError", "Unknown"].includes(error.name);
