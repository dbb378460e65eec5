import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import type { Certificate } from "../../../agent/listen.ts";
import { RelightError } from "../../../errors.ts";
import { savedText } from "../../../formats/json/read-edited-json.ts";
import { type LimitedFile, readLimited } from "../../../system/files/read-limited.ts";
import { hasUserInfo, redactUrl } from "../../../text/redact-url.ts";
import { AccessToken } from "./access-token.ts";
import { readUsers } from "./passwords.ts";
import { WatchedFiles } from "./watched-files.ts";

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

interface NamedCertificate extends Certificate {
  readonly names: X509Certificate;
}

export interface AccessSettings {
  /** Hashes of passwords by name. Undefined: `token` is required, and only this host sees the web UI. */
  readonly users: WatchedFiles<ReadonlyMap<string, string>> | undefined;
  /** Undefined if there are users. */
  readonly token: AccessToken | undefined;
  readonly tls: WatchedFiles<NamedCertificate> | undefined;
  readonly proxy: URL | undefined;
  readonly allow: readonly Change[];
}

/** Writes nothing: the token is created when it is first loaded. Throws USAGE, FILE_SYSTEM, CREDENTIALS_INVALID. */
export async function readAccess({
  signIn,
  certificate,
  certificateKey,
  behindProxy,
  allow = [],
}: AccessFiles): Promise<AccessSettings> {
  if ((certificate === undefined) !== (certificateKey === undefined)) {
    throw new RelightError("USAGE", "TLS requires both a certificate and a private key");
  }
  if (allow.length > 0 && signIn === undefined) {
    throw new RelightError("USAGE", "allowing changes from the web UI requires a users file", {
      hint: signInHint,
    });
  }
  return {
    users: signIn === undefined ? undefined : await watchUsers(signIn),
    token: signIn === undefined ? new AccessToken({ certificate }) : undefined,
    tls:
      certificate !== undefined && certificateKey !== undefined
        ? await watchTls(certificate, certificateKey)
        : undefined,
    proxy: behindProxy === undefined ? undefined : proxyAddress(behindProxy),
    allow,
  };
}

const signInHint =
  "Create a users file with `relight web user <name> >> users`, and configure the web UI to use it. See docs/web.md.";

/** Throws USAGE where others could reach a web UI without users, or read what goes to it and back. */
export function requireSecureAccess(host: string, { users, tls, proxy }: AccessSettings): void {
  if (isLoopback(host) && !proxy) return;
  if (!users) {
    throw new RelightError(
      "USAGE",
      `the web UI requires authentication, because ${proxy?.host ?? host} is reachable from other hosts`,
      {
        hint: signInHint,
      },
    );
  }
  if (tls || proxy || isLoopback(host)) return;
  throw new RelightError("USAGE", `the web UI requires TLS, because ${host} is reachable from other hosts`, {
    hint: "Configure a TLS certificate and key, or the public URL of a TLS-terminating proxy. See docs/web.md.",
  });
}

/** An address that only this host reaches. */
export const isLoopback = (address: string | undefined): boolean =>
  address !== undefined && (address === "::1" || /^(?:::ffff:)?127\./.test(address)) && isIP(address) > 0;

const watchUsers = (path: string): Promise<AccessSettings["users"]> =>
  WatchedFiles.open({
    title: "the users file",
    paths: [path],
    read: () => read(path, "a file of users"),
    parse: ([text = ""], warn) => readUsers(text, path, warn),
  });

const watchTls = (certificate: string, keyFile: string): Promise<AccessSettings["tls"]> =>
  WatchedFiles.open({
    title: "the TLS certificate",
    paths: [certificate, keyFile],
    read: (path) => read(path, "a password, key or certificate"),
    parse: ([cert = "", key = ""]) => {
      const names = valid(`${certificate} is not a valid certificate`, () => {
        // This reads the whole chain, and X509Certificate only its first certificate.
        createSecureContext({ cert });
        return new X509Certificate(cert);
      });
      const privateKey = valid(`${keyFile} is not a valid private key, or requires a passphrase`, () =>
        createPrivateKey(key),
      );
      if (names.checkPrivateKey(privateKey)) return { cert, key, names };
      throw new RelightError("CREDENTIALS_INVALID", `private key ${keyFile} does not match certificate ${certificate}`);
    },
  });

function valid<Value>(fault: string, parse: () => Value): Value {
  try {
    return parse();
  } catch (error) {
    throw new RelightError("CREDENTIALS_INVALID", fault, { cause: error });
  }
}

/** Throws USAGE. */
export function proxyAddress(typed: string): URL {
  const url = URL.parse(typed);
  if (url?.protocol === "https:" && !hasUserInfo(typed)) {
    // The UI uses relative URLs, which resolve below the path only if it ends in a slash.
    url.pathname = `${url.pathname}/`.replace(/\/+/g, "/");
    // A proxy may or may not strip the path, so this prefix could not be told from the UI's own routes.
    if (!url.pathname.startsWith("/api/")) return url;
  }
  throw new RelightError(
    "USAGE",
    `invalid proxy URL "${redactUrl(typed)}": expected a URL such as https://relight.example.com`,
    {
      hint: "Use an https URL without credentials. It can have a path such as /relight/, but not one under /api/.",
    },
  );
}

async function read(path: string, kind: LimitedFile["kind"]): Promise<string> {
  const bytes = await readLimited(path, { kind, code: "USAGE" });
  // The comments of a PEM file may be in any encoding.
  return kind === "a file of users" ? savedText(bytes, { name: path, code: "USAGE" }) : bytes.toString();
}
