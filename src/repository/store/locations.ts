import { realpath } from "node:fs/promises";
import { resolve } from "node:path";
import { ignoring } from "../../errors.ts";
import { respelled } from "./other-spellings.ts";
import { isStoreUrl, type StoreSettings } from "./store-kinds.ts";

/** An address in one spelling: an absolute path, or a URL without a trailing slash and without its server. */
export const normalizeAddress = (address: string): string =>
  isStoreUrl(address) ? (respelled(address)?.address ?? address).replace(/\/+$/, "") : resolve(address);

/** An endpoint without credentials, default port and trailing slash. Pure. */
export function normalizeEndpoint(endpoint: string): string {
  const url = URL.parse(endpoint.trim());
  return url?.host ? url.origin + url.pathname.replace(/\/+$/, "") : endpoint;
}

/**
 * The names of the location that an address and its settings lead to, without a request. Buckets with the same name on
 * two servers are two locations. A path also has its resolved form, but keeps the typed one: otherwise replacing a
 * directory with a symlink would make it a new location.
 */
export async function locationNames(address: string, settings: StoreSettings): Promise<readonly string[]> {
  const name = normalizeAddress(address);
  if (!isStoreUrl(address)) return [...new Set([name, await realpath(name).catch(() => name)])];
  const endpoint = respelled(address)?.s3Endpoint ?? (await findEndpoint(name, settings));
  return [endpoint ? `${name} at ${normalizeEndpoint(endpoint)}` : name];
}

async function findEndpoint(url: string, settings: StoreSettings): Promise<string | undefined> {
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, STORAGE_EMULATOR_HOST } = process.env;
  if (url.startsWith("s3:")) return settings.s3Endpoint ?? AWS_ENDPOINT_URL_S3 ?? AWS_ENDPOINT_URL;
  if (url.startsWith("gs:")) return settings.gsEndpoint ?? STORAGE_EMULATOR_HOST;
  const { findAccount } = await import("./azure/azure-account.ts");
  // The first request reports a missing account.
  return (await findAccount(url, settings).catch(ignoring()))?.endpoint;
}
