import { isRelightError, RelightError } from "../../../errors.ts";
import { clockOf } from "../../../system/context.ts";
import { respelled } from "../other-spellings.ts";
import type { RemoteOptions } from "../remote/remote-connection.ts";
import { RemoteStore } from "../remote/remote-store.ts";
import { isPathStyle } from "./s3-addressing.ts";
import { S3BriefObjects } from "./s3-brief-objects.ts";
import { type ClientSettings, openClient } from "./s3-client.ts";
import { type Encryption, encryptionForms, encryptionOf } from "./s3-encryption.ts";
import { isOverQuota, s3Failure } from "./s3-errors.ts";
import { type KnownBucket, S3Service } from "./s3-service.ts";
import { S3Writer } from "./s3-writer.ts";

export interface S3Options extends Pick<ClientSettings, "endpoint" | "profile">, RemoteOptions {
  /** See `S3Settings` for these two. */
  readonly addressing?: string | undefined;
  readonly encryption?: string | undefined;
}

/**
 * `typed`: "s3://bucket/prefix" or "s3:https://host/bucket/prefix". Credentials and region come from the standard AWS variables, profiles and roles. Throws
 * USAGE for a malformed address or setting.
 */
export function s3Store(typed: string, options: S3Options = {}): RemoteStore {
  const { address: url = typed, s3Endpoint: server } = respelled(typed) ?? {};
  const address = server ? url.replace("s3://", () => `s3:${server}/`) : url;
  const [, bucket, folder] = /^s3:\/\/([^/]+)(?:\/(.*?))?\/*$/.exec(url) ?? [];
  if (!bucket) throw new RelightError("USAGE", `invalid repository location ${address}: expected s3://bucket/prefix`);
  const endpoint = server ?? options.endpoint ?? process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL;
  if (endpoint && !/^https?:\/\//i.test(endpoint.trim())) {
    throw new RelightError("USAGE", "the S3 endpoint must be a URL, such as https://minio.example.com:9000", {
      hint: "Add https:// or http:// to --s3-endpoint, AWS_ENDPOINT_URL, or `s3_endpoint` in the configuration file.",
    });
  }
  const settings = {
    endpoint,
    profile: options.profile,
    isPathStyle: isPathStyle(options.addressing ?? process.env.RELIGHT_S3_ADDRESSING, bucket, endpoint),
    encryption: chosenEncryption(options.encryption),
  };
  const writer = new S3Writer();
  const known: KnownBucket = { name: bucket, endpoint, writer, brief: new S3BriefObjects(writer, clockOf(options)) };
  const connect = async (): Promise<S3Service> => {
    try {
      return new S3Service(await openClient(settings, known.region), known);
    } catch (error) {
      throw isRelightError(error) ? error : s3Failure(error, endpoint);
    }
  };
  const prefix = folder ? `${folder}/` : "";
  // Many makers' servers have this API, often behind a proxy, and they promise less than Amazon does.
  return new RemoteStore(
    { address, bucket, prefix, connect, listsLate: true, hasUndatedAnswers: true, isOverQuota },
    options,
  );
}

function chosenEncryption(setting = process.env.RELIGHT_S3_ENCRYPTION): Encryption {
  const encryption = encryptionOf(setting || "none");
  if (encryption) return encryption;
  throw new RelightError("USAGE", `S3 server-side encryption must be ${encryptionForms}`, {
    hint: "Check --s3-encryption or RELIGHT_S3_ENCRYPTION.",
  });
}
