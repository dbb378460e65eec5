import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { RelightError } from "../../errors.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { type Environment, readReferencedFile, referencedPath, type Sourced } from "./file-reference.ts";
import { isWebSocket } from "./server-url.ts";

/** PEM texts. A CA replaces the system's list of authorities, as in the nats CLI. */
export interface LoadedTls {
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly ca?: string | undefined;
  readonly handshakeFirst?: true | undefined;
}

/**
 * Reads and checks the TLS files of the settings. Returns undefined if the settings do not ask for TLS. TLS is then
 * used only if the server requires it, and certificates are checked against the system's list.
 *
 * Throws CREDENTIALS_INVALID with the file's path, and USAGE for WebSockets, for which Node has no such settings.
 */
export async function loadTls(settings: ConnectionSettings, environment: Environment): Promise<LoadedTls | undefined> {
  const { tls, servers } = settings;
  const wanted = tls.cert ?? tls.key ?? tls.ca;
  if (servers.some(isWebSocket)) {
    if (wanted === undefined && !tls.handshakeFirst) return undefined;
    throw new RelightError(
      "USAGE",
      `TLS options (${wanted?.origin ?? "TLS first"}) cannot be used with WebSocket URLs`,
      {
        hint: "To use a private CA, set NODE_EXTRA_CA_CERTS=<file> before starting Relight, or connect with tls:// instead.",
      },
    );
  }
  if (wanted === undefined && !tls.handshakeFirst) {
    return servers.some((server) => server.scheme === "tls") ? {} : undefined;
  }
  const read = async (file: Sourced<string> | undefined, what: string): Promise<string | undefined> =>
    file && (await readReferencedFile(file, what, environment)).toString("utf8");
  const cert = await read(tls.cert, "the TLS certificate");
  const key = await read(tls.key, "the TLS key");
  const ca = await read(tls.ca, "the TLS CA certificate");
  const check = (file: Sourced<string> | undefined, what: string, attempt: () => void): void => {
    if (file === undefined) return;
    try {
      attempt();
    } catch (error) {
      const path = referencedPath(file, what, environment);
      const reason = error instanceof Error ? error.message : String(error);
      throw new RelightError("CREDENTIALS_INVALID", `cannot load ${what} ${path} (${file.origin}): ${reason}`, {
        cause: error,
      });
    }
  };
  check(tls.cert, "the TLS certificate", () => new X509Certificate(cert ?? ""));
  check(tls.ca, "the TLS CA certificate", () => new X509Certificate(ca ?? ""));
  check(tls.key, "the TLS key", () => createSecureContext({ cert, key }));
  return {
    cert,
    key,
    ca,
    handshakeFirst: tls.handshakeFirst || undefined,
  };
}

/**
 * Reads the TLS files again before a reconnect. It is synchronous, because the NATS client's hook is. Returns undefined
 * if the files are unusable, as when a renewal has replaced the certificate but not yet the key.
 */
export function reloadTls({ tls }: ConnectionSettings, environment: Environment): LoadedTls | undefined {
  const files: { cert?: string; key?: string; ca?: string } = {};
  try {
    for (const name of ["cert", "key", "ca"] as const) {
      const file = tls[name];
      if (file === undefined) continue;
      const path = referencedPath(file, "a TLS file", environment);
      // Reading a pipe for a second time could block the process.
      if (!statSync(path).isFile()) return undefined;
      const pem = readFileSync(path, "utf8");
      // `createSecureContext` alone would accept an empty file.
      if (name === "key") createPrivateKey(pem);
      else new X509Certificate(pem);
      files[name] = pem;
    }
    createSecureContext(files);
    return files;
  } catch {
    return undefined;
  }
}
