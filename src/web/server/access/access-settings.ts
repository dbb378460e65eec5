import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { RelightError } from "../../../errors.ts";
import { savedText } from "../../../formats/json/read-edited-json.ts";
import { type LimitedFile, readLimited } from "../../../system/files/read-limited.ts";
import { hasUserInfo, redactUrl } from "../../../text/redact-url.ts";
import { readUsers } from "./passwords.ts";

/** What a person can do on the web UI besides reading. */
export type Change = "backup" | "restore" | "recover";

/** As the command line or the agent's configuration names it. */
export interface AccessFiles {
  /** A file with a line for each user. */
  readonly signIn?: string | undefined;
  readonly certificate?: string | undefined;
  readonly certificateKey?: string | undefined;
  /** The address that people use, if a proxy speaks TLS for the web UI. */
  readonly behindProxy?: string | undefined;
  readonly allow?: readonly Change[] | undefined;
}

export interface AccessSettings {
  /** Hashes of passwords by name. Empty: nobody signs in, and only this host sees the web UI. */
  readonly users: ReadonlyMap<string, string>;
  readonly tls: { readonly cert: string; readonly key: string; readonly names: X509Certificate } | undefined;
  readonly proxy: URL | undefined;
  readonly allow: readonly Change[];
}

export const localAccess: AccessSettings = { users: new Map(), tls: undefined, proxy: undefined, allow: [] };

/** Throws USAGE, FILE_SYSTEM. */
export async function readAccess({
  signIn,
  certificate,
  certificateKey,
  behindProxy,
  allow = [],
}: AccessFiles): Promise<AccessSettings> {
  if ((certificate === undefined) !== (certificateKey === undefined)) {
    throw new RelightError("USAGE", "TLS needs a certificate and its key");
  }
  if (allow.length > 0 && signIn === undefined) {
    throw new RelightError("USAGE", "only people who sign in can change something, and there are no users", {
      hint: signInHint,
    });
  }
  return {
    users: signIn === undefined ? new Map() : readUsers(await read(signIn, "a file of users"), signIn),
    tls:
      certificate !== undefined && certificateKey !== undefined
        ? await readTls(certificate, certificateKey)
        : undefined,
    proxy: behindProxy === undefined ? undefined : proxyAddress(behindProxy),
    allow,
  };
}

const signInHint = "Make a file of users with `relight web user <name> >> users`, and name it: see docs/web.md.";

/** Throws USAGE where others could reach the web UI without signing in, or read what goes to it and back. */
export function refuseOpenDoor(host: string, { users, tls, proxy }: AccessSettings): void {
  if (isLoopback(host) && !proxy) return;
  if (users.size === 0) {
    throw new RelightError("USAGE", `others can reach ${proxy?.host ?? host}, so people have to sign in`, {
      hint: signInHint,
    });
  }
  if (tls || proxy || isLoopback(host)) return;
  throw new RelightError("USAGE", `others can reach ${host}, so the web UI needs TLS`, {
    hint: "Give it a certificate and its key, or name the proxy that speaks TLS for it: see docs/web.md.",
  });
}

/** An address that only this host reaches. */
export const isLoopback = (address: string | undefined): boolean =>
  address !== undefined && (address === "::1" || /^(?:::ffff:)?127\./.test(address)) && isIP(address) > 0;

async function readTls(certificate: string, keyFile: string): Promise<AccessSettings["tls"]> {
  const kind = "a password, key or certificate";
  const [cert, key] = [await read(certificate, kind), await read(keyFile, kind)];
  try {
    return { cert, key, names: new X509Certificate(cert) };
  } catch (error) {
    throw new RelightError("CREDENTIALS_INVALID", `${certificate} is no certificate`, { cause: error });
  }
}

function proxyAddress(typed: string): URL {
  const url = URL.parse(typed);
  if (url?.protocol === "https:" && url.pathname === "/" && !hasUserInfo(typed)) return url;
  throw new RelightError(
    "USAGE",
    `"${redactUrl(typed)}" is not the address of a proxy, such as https://relight.example.com`,
  );
}

async function read(path: string, kind: LimitedFile["kind"]): Promise<string> {
  const bytes = await readLimited(path, { kind, code: "USAGE" });
  // The comments of a PEM file may be in any encoding.
  return kind === "a file of users" ? savedText(bytes, { name: path, code: "USAGE" }) : bytes.toString();
}
