import { RelightError } from "../../../errors.ts";

export interface BucketAddress {
  /** As it was typed. */
  readonly address: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
}

/** `form`: "gs://bucket/prefix". `bucketName` matches the names that the service allows. Throws USAGE. */
export function bucketAddress(address: string, form: string, bucketName: RegExp, hint?: string): BucketAddress {
  const [bucket = "", ...folders] = address
    .replace(/^\w+:\/\//, "")
    .replace(/\/+$/, "")
    .split("/");
  // Clients and servers resolve these as they do in paths, so objects would be written and listed in different places.
  const isOdd = (folder: string): boolean => /^\.{0,2}$|\\/.test(folder);
  if (!bucketName.test(bucket) || folders.some(isOdd)) {
    throw new RelightError("USAGE", `invalid repository location ${address}: expected ${form}`, { hint });
  }
  return { address, bucket, prefix: folders.map((folder) => `${folder}/`).join("") };
}
