import { existsSync } from "node:fs";
import { join } from "node:path";
import { RelightError } from "../../errors.ts";

/**
 * Whether a text that is no URL is meant as a remote place, as restic, rclone and scp spell them. Taken for a directory,
 * it would keep the backups on this host. A drive letter and a time of day are no such signs. Pure.
 */
export const seemsRemote = (address: string): boolean =>
  /^(?:s3|gs|azure);?\/\/|^[\d.]{7,}:/i.test(address) ||
  (/^[^/\\:.~][^/\\:]+:/.test(address) && !/^[a-z][a-z0-9+.-]+:\/\/|^[^:]*\d:\d\d(?!\d)/i.test(address));

/** Earlier releases made a directory of such an address. */
export const holdsRepository = (path: string): boolean => existsSync(join(path, "config"));

export const localAfterAll = (path: string): string =>
  `${path} is a local directory, although its name looks like a remote location. If this host is lost, the backups are lost too. Use \`relight copy\` to create an off-site copy`;

export interface RespelledAddress {
  readonly address: string;
  readonly s3Endpoint?: string;
}

/** The URL that an address can only mean, or else undefined. Pure. */
export function respelled(typed: string): RespelledAddress | undefined {
  if (typed.includes("@")) return undefined;
  const [, scheme, rest] = /^(s3|gs|azure):\/([^/].*)$/.exec(typed) ?? [];
  if (scheme) return { address: `${scheme}://${rest}` };
  const [, cloud, bucket, prefix] = /^(gs|azure):([^/:]+):\/?(.*)$/.exec(typed) ?? [];
  if (cloud) return { address: `${cloud}://${bucket}/${prefix}` };
  const [, protocol, host = "", path] = /^s3:(https?:\/\/)?([^/]+)\/([^/].*)$/.exec(typed) ?? [];
  if (/^s3(?:[.-][a-z]+-[a-z]+-\d)?\.amazonaws\.com$/.test(host)) return { address: `s3://${path}` };
  // The name of a bucket may have dots too, so only a protocol or a port shows a server.
  const isServer = protocol !== undefined || /:\d+$/.test(host);
  return isServer ? { address: `s3://${path}`, s3Endpoint: (protocol ?? "https://") + host } : undefined;
}

/** The error for an address that seems remote and has no URL. `forms`: the addresses that there are. Pure. */
export function unclearAddress(typed: string, forms: string): RelightError {
  const shown = typed.replace(/:.*@/s, ":...@");
  return new RelightError("USAGE", `invalid repository location ${shown}: expected ${forms}`, {
    hint: `${addressAdvice(typed)} For a local directory with this name, prefix the path with ./`,
  });
}

function addressAdvice(typed: string): string {
  const [, first, rest] = /^s3:([^/@]+)\/([^@]+)$/.exec(typed) ?? [];
  if (first)
    return `If ${first} is a server, use s3:https://${first}/${rest}. If it is a bucket, use s3://${first}/${rest}.`;
  if (typed.startsWith("b2:")) return "For Backblaze B2, use s3:https://<S3 endpoint>/bucket/prefix.";
  return "To use a directory on another host, mount it and specify the local path.";
}
