import type { StoreKind } from "../store-kind.ts";
import { addressingForms, isAddressing } from "./s3-addressing.ts";
import { encryptionForms, encryptionOf } from "./s3-encryption.ts";

export interface S3Settings {
  /** The URL of an S3 server other than Amazon's. */
  readonly s3Endpoint?: string | undefined;
  /** "path" or "virtual". Default: $RELIGHT_S3_ADDRESSING, or else "path" with an endpoint and "virtual" at Amazon. */
  readonly s3Addressing?: string | undefined;
  /** The server-side encryption of uploads: "AES256", "aws:kms", a KMS key, or "none". Default: $RELIGHT_S3_ENCRYPTION. */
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
      help: "URL of an S3 server other than Amazon's (default: $AWS_ENDPOINT_URL)",
      targetHelp: "its S3 server",
      key: { example: "https://minio.example.com", about: "An S3 server that is not Amazon's." },
      variables: ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"],
    },
    s3Addressing: {
      value: "path|virtual",
      check: { wanted: addressingForms, fits: isAddressing },
      help: "whether the bucket is in the URL's path or host (default: $RELIGHT_S3_ADDRESSING, or path with an endpoint)",
      targetHelp: "its addressing style",
      key: {
        example: "virtual",
        about:
          "`path` for host/bucket, `virtual` for bucket.host; default: `path` with an endpoint, otherwise `virtual`.",
      },
      variables: ["RELIGHT_S3_ADDRESSING"],
    },
    s3Encryption: {
      value: "AES256|key",
      check: { wanted: encryptionForms, fits: (value) => encryptionOf(value) !== undefined },
      help: "server-side encryption to ask for: AES256, aws:kms or a KMS key (default: $RELIGHT_S3_ENCRYPTION)",
      targetHelp: "its server-side encryption",
      key: {
        example: "AES256",
        about: `Server-side encryption that each upload asks for: ${encryptionForms}.`,
      },
      variables: ["RELIGHT_S3_ENCRYPTION"],
    },
    s3Profile: {
      value: "name",
      targetHelp: "AWS profile with its credentials (default: $AWS_PROFILE)",
      key: {
        example: "backups-dr",
        about: "AWS profile with its credentials; default: $AWS_PROFILE.",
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
