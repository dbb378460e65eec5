import type { StoreKind } from "../store-kind.ts";
import { addressingForms, isAddressing } from "./s3-addressing.ts";
import { encryptionForms, encryptionOf } from "./s3-encryption.ts";

export interface S3Settings {
  /** The URL of an S3 server other than Amazon's. */
  readonly s3Endpoint?: string | undefined;
  /** "path" or "virtual". Default: $RELIGHT_S3_ADDRESSING, or else "path" with an endpoint and "virtual" at Amazon. */
  readonly s3Addressing?: string | undefined;
  /** The server-side encryption of uploads: "AES256", "aws:kms", "aws:kms:dsse", a KMS key, or "none". Default: $RELIGHT_S3_ENCRYPTION. */
  readonly s3Encryption?: string | undefined;
  /** The AWS profile that supplies the credentials. Default: $AWS_PROFILE. */
  readonly s3Profile?: string | undefined;
}

export const s3Kind: StoreKind<S3Settings> = {
  scheme: "s3",
  form: "s3://bucket/prefix",
  credentials: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
  options: {
    s3Endpoint: {
      value: "url",
      help: "endpoint URL for S3-compatible storage (default: $AWS_ENDPOINT_URL)",
      targetHelp: "S3 endpoint URL of the destination repository",
      key: { example: "https://minio.example.com", about: "Endpoint URL for S3-compatible storage." },
      variables: ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"],
    },
    s3Addressing: {
      value: "path|virtual",
      check: { wanted: addressingForms, fits: isAddressing },
      help: "S3 addressing style (default: $RELIGHT_S3_ADDRESSING, or path if an endpoint is set)",
      targetHelp: "S3 addressing style of the destination repository",
      key: {
        example: "virtual",
        about:
          "`path` (host/bucket) or `virtual` (bucket.host). Default: `path` if an endpoint is set, otherwise `virtual`.",
      },
      variables: ["RELIGHT_S3_ADDRESSING"],
    },
    s3Encryption: {
      value: "AES256|key",
      check: { wanted: encryptionForms, fits: (value) => encryptionOf(value) !== undefined },
      help: "S3 server-side encryption: AES256, aws:kms, aws:kms:dsse or a KMS key (default: $RELIGHT_S3_ENCRYPTION)",
      targetHelp: "S3 server-side encryption of the destination repository",
      key: {
        example: "AES256",
        about: `Server-side encryption for uploads: ${encryptionForms}.`,
      },
      variables: ["RELIGHT_S3_ENCRYPTION"],
    },
    s3Profile: {
      value: "name",
      targetHelp: "AWS profile for the destination repository (default: $AWS_PROFILE)",
      key: {
        example: "backups-dr",
        about: "AWS profile to use. Default: $AWS_PROFILE.",
        onlyForCopies: true,
      },
    },
  },
  async open(address, { s3Endpoint, s3Addressing, s3Encryption, s3Profile, retryTimeoutMs }) {
    const { s3Store } = await import("./s3-store.ts");
    return s3Store(address, {
      endpoint: s3Endpoint,
      addressing: s3Addressing,
      encryption: s3Encryption,
      profile: s3Profile,
      retryTimeoutMs,
    });
  },
};
