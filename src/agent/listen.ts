import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, isIP } from "node:net";
import { RelightError } from "../errors.ts";

export interface ListenAddress {
  readonly host: string;
  /** 0: any free one. */
  readonly port: number;
}

/**
 * Parses a port, or an address and a port: "8420", "127.0.0.1:8420", "[::1]:8420". Returns undefined for host names,
 * because their addresses can change.
 */
export function parseListenAddress(typed: string): ListenAddress | undefined {
  const [, brackets, plain, port = ""] = /^(?:(?:\[([^\]]*)\]|([^:]*)):)?(\d{1,5})$/.exec(typed) ?? [];
  const named = brackets ?? plain ?? "";
  const host = named === "" || named === "localhost" ? "127.0.0.1" : named;
  return port !== "" && Number(port) < 65_536 && isIP(host) > 0 ? { host, port: Number(port) } : undefined;
}

/** "127.0.0.1:8420", "[::1]:8420" */
export const listenAddressText = ({ host, port }: ListenAddress): string =>
  `${host.includes(":") ? `[${host}]` : host}:${port}`;

export interface Listening extends AsyncDisposable {
  readonly port: number;
}

/** Both are PEM. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** A certificate that may be replaced while it is served. */
export interface RenewedCertificate {
  readonly current: Certificate;
  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void;
}

export interface ListenOptions extends ListenAddress {
  /** Undefined: without TLS. */
  readonly tls: RenewedCertificate | undefined;
  /** How to choose another port. */
  readonly hint: string;
}

/** Serves HTTP until it is disposed of. Throws USAGE where the port is taken. */
export async function listen(answer: RequestListener, { host, port, tls, hint }: ListenOptions): Promise<Listening> {
  const server = tls ? secureServer(tls, answer) : createServer(answer);
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    throw new RelightError("USAGE", `cannot listen on ${host}:${port}: ${(error as Error).message}`, { hint });
  }
  return {
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await once(server.close(), "close");
    },
  };
}

function secureServer(tls: RenewedCertificate, answer: RequestListener): Server {
  const pair = (): Certificate => ({ cert: tls.current.cert, key: tls.current.key });
  const server = createSecureServer(pair(), answer);
  const stopRenewing = tls.onChange(() => server.setSecureContext(pair()));
  return server.once("close", stopRenewing);
}
