import { RelightError } from "../../../errors.ts";

export const addressingForms = "path or virtual";

export const isAddressing = (setting: string): boolean => setting === "path" || setting === "virtual";

/**
 * Whether requests name the bucket in their path, and not in their host. Most servers other than Amazon's have no host
 * names for buckets. Throws USAGE, also where the SDK would use the path without a word. Pure.
 */
export function isPathStyle(setting: string | undefined, bucket: string, endpoint: string | undefined): boolean {
  if (!setting) return Boolean(endpoint);
  const hint = "Check --s3-addressing, RELIGHT_S3_ADDRESSING, or `s3_addressing` in the configuration file.";
  if (!isAddressing(setting))
    throw new RelightError("USAGE", `the S3 addressing style must be ${addressingForms}`, { hint });
  if (setting === "path") return true;
  const { hostname = "", protocol = "https:" } = URL.parse(endpoint ?? "") ?? {};
  if (/^(?:[\d.]+|\[.*\])$/.test(hostname)) {
    throw new RelightError(
      "USAGE",
      `virtual-hosted addressing requires a hostname in the S3 endpoint, but found the IP address ${hostname}`,
      { hint },
    );
  }
  // A wildcard certificate covers no name with a dot.
  const hostable = protocol === "http:" ? /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/ : /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/;
  if (hostable.test(bucket)) return false;
  throw new RelightError("USAGE", `bucket name ${bucket} cannot be used with virtual-hosted addressing`, { hint });
}
