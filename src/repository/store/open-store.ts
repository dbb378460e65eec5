import { resolve } from "node:path";
import { RelightError } from "../../errors.ts";
import { hasUserInfo, redactUrl } from "../../redact-url.ts";
import { DiskStore } from "./disk-store.ts";
import { type S3Options, S3Store } from "./s3-store.ts";
import type { Store } from "./store.ts";

/** Opens the store at a directory or at "s3://bucket/prefix". Throws USAGE for any other address. */
export function openStore(address: string, options: S3Options = {}): Store {
  if (hasUserInfo(address)) {
    throw new RelightError("USAGE", `${redactUrl(address)}: the address of a repository cannot hold credentials`, {
      hint: "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and write s3://bucket/prefix.",
    });
  }
  const [, scheme] = /^([a-z][a-z0-9+.-]+):\/\//i.exec(address) ?? [];
  if (scheme === undefined) return new DiskStore(resolve(address));
  if (scheme === "s3") return new S3Store(address, options);
  throw new RelightError("USAGE", `${address}: a repository must be a directory or s3://bucket/prefix`);
}
