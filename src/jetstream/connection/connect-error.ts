import { X509Certificate } from "node:crypto";
import { isIP, type Socket, connect as tcpDial } from "node:net";
import { connect as tlsDial } from "node:tls";
import { RelightError, type RelightErrorOptions } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { systemClock } from "../../system/clock.ts";
import { timeText } from "../../text/text.ts";
import { formatDuration } from "../../time/duration.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import type { Dialling } from "./dialling.ts";
import type { LoadedCredentials } from "./load-credentials.ts";
import { isWebSocket, type ServerAddress } from "./server-url.ts";

export interface DialFailure {
  readonly server: ServerAddress;
  /** What the NATS client threw. */
  readonly error: unknown;
}

/** The meaning of a failure (credentials rejected, or server not reached), with a hint. */
interface Diagnosis {
  readonly code: "AUTH_FAILED" | "CONNECT_FAILED";
  readonly reason: string;
  readonly hint?: string | undefined;
  readonly context?: { readonly userHasExpired: true };
}

/**
 * Returns one error for all addresses that were tried: AUTH_FAILED if any server rejected the credentials, else
 * CONNECT_FAILED.
 */
export async function connectError(failures: readonly DialFailure[], dialling: Dialling): Promise<RelightError> {
  const { settings } = dialling;
  const diagnosed = await Promise.all(
    failures.map(async (failure) => ({ ...failure, ...(await diagnose(failure, dialling)) })),
  );
  const worst = diagnosed.find((one) => one.code === "AUTH_FAILED") ?? diagnosed[0];
  // Servers are tried in random order, but one fault should always have the same text.
  diagnosed.sort((a, b) => settings.servers.indexOf(a.server) - settings.servers.indexOf(b.server));
  const sameRefusal = (one: (typeof diagnosed)[number]): unknown => (one.code === "AUTH_FAILED" ? one.reason : one);
  const reasons = [...Map.groupBy(diagnosed, sameRefusal).values()]
    .map((same) => `${same.map(({ server }) => server.url).join(", ")}: ${same[0]?.reason}`)
    .join("; ");
  const options: RelightErrorOptions = {
    cause: worst?.error,
    context: {
      servers: settings.servers.map((server) => server.url),
      origin: settings.serversOrigin,
      ...worst?.context,
    },
    hint: worst?.hint,
  };
  const verb = worst?.code === "AUTH_FAILED" ? "authentication failed at" : "cannot connect to";
  return new RelightError(worst?.code ?? "CONNECT_FAILED", `${verb} ${reasons}`, options);
}

async function diagnose({ server, error }: DialFailure, dialling: Dialling): Promise<Diagnosis> {
  const { settings, credentials } = dialling;
  const root = rootOf(error);
  const text = root.message;
  if (/authori[sz]ation violation|authentication (expired|revoked)|authentication timeout/i.test(text)) {
    const { expires } = credentials;
    if (expires && expires.getTime() < systemClock.now()) {
      return {
        code: "AUTH_FAILED",
        reason: `${text}: the credentials expired at ${timeText(expires.toISOString())}`,
        hint: "Renew the NATS credentials.",
        context: { userHasExpired: true },
      };
    }
    return { code: "AUTH_FAILED", reason: text, hint: operatorHint(settings, credentials) };
  }
  if (/maximum (account active )?connections exceeded/i.test(text)) {
    const hint = `Raise the connection limit or close unused connections. Relight requires at least two connections per account. A backup or restore uses fewer with ${Flag.parallel} 1.`;
    return { code: "CONNECT_FAILED", reason: text, hint };
  }
  // A failed WebSocket gives no reason, but a plain connection to the same address does.
  if (isWebSocket(server) && root.name !== "TimeoutError" && root.code === undefined) {
    const cause = await dialFailure(server, settings.timeoutMs);
    if (cause === undefined) return unreached("the port is open but is not a NATS WebSocket endpoint");
    return diagnoseSystemError(rootOf(cause), server, dialling);
  }
  const closed = root.code === "ECONNRESET" || root.code === "EPIPE";
  if (closed && !isWebSocket(server) && (await wantsClientCertificate(server, settings.timeoutMs))) {
    return clientCertificate(dialling);
  }
  return diagnoseSystemError(root, server, dialling);
}

/** A server in operator mode gives the same answer to a wrong user and to one whose account it has lost. */
function operatorHint(settings: ConnectionSettings, { jwt }: LoadedCredentials): string | undefined {
  if (jwt === undefined) return undefined;
  const isIssued = settings.credentials.kind === "issued";
  const check = isIssued
    ? "Check that the account has not expired, the signing key is still valid, and the clocks are in sync."
    : `Check ${Flag.creds} or the NATS context, and the auth callout if the account uses one.`;
  const command = isIssued
    ? shellCommand`relight restore latest --all-accounts`
    : shellCommand`relight restore latest --all-accounts --system-creds <file> --signing-keys <directory>`;
  return `${check} If the accounts are missing from the servers, restore them from a backup of all accounts: ${command}`;
}

function clientCertificate({ settings, tls }: Dialling): Diagnosis {
  const expires = tls?.cert === undefined ? undefined : new Date(new X509Certificate(tls.cert).validTo);
  if (expires && expires.getTime() < systemClock.now()) {
    return {
      code: "AUTH_FAILED",
      reason: `the client certificate expired at ${timeText(expires.toISOString())}`,
      hint: `Renew the client certificate ${settings.tls.cert?.value}.`,
      context: { userHasExpired: true },
    };
  }
  const given = settings.tls.cert !== undefined;
  return {
    code: "AUTH_FAILED",
    reason: given ? "the server rejected the client certificate" : "the server requires a client certificate",
    hint: `Check ${Flag.tlscert} and ${Flag.tlskey}.`,
  };
}

function diagnoseSystemError(root: RootError, server: ServerAddress, dialling: Dialling): Diagnosis {
  const { settings } = dialling;
  const { code = "", message } = root;
  // A TLS alert comes from the server, so the certificate that it refers to is the client's.
  if (/ALERT_(\w*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE)/.test(code)) {
    return clientCertificate(dialling);
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return unreached(
      "the server certificate does not match the hostname",
      `Connect with a hostname or IP address that is listed in the certificate. ${message}`,
    );
  }
  if (/CERT|SELF_SIGNED|UNABLE_TO_VERIFY|UNABLE_TO_GET_ISSUER/.test(code)) {
    const hint = isWebSocket(server)
      ? "Set NODE_EXTRA_CA_CERTS to the CA certificate file before starting Relight."
      : `Specify the CA certificate with ${Flag.tlsca}.`;
    return unreached(`the server certificate is not trusted: ${message}`, hint);
  }
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG") {
    const hint = isWebSocket(server) ? "Use ws:// for an unencrypted connection" : `Omit ${Flag.tlsfirst}`;
    return unreached("the server did not respond with a TLS handshake", `${hint}, or check the port.`);
  }
  if (root.name === "TimeoutError" || code === "ETIMEDOUT") {
    const plain = !isWebSocket(server) && !settings.tls.handshakeFirst;
    return unreached(
      `timed out after ${formatDuration(settings.timeoutMs)}`,
      `Check the server URL or increase ${Flag.timeout}.${plain ? ` If the server uses TLS-first handshakes, pass ${Flag.tlsfirst}.` : ""}`,
    );
  }
  switch (code) {
    case "ECONNREFUSED":
      return unreached("connection refused");
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return unreached(`cannot resolve hostname "${server.host}"`);
    case "ECONNRESET":
    case "EPIPE":
      return unreached(
        "the server closed the connection",
        ...(settings.tls.handshakeFirst
          ? [`Check the server URL. If the server requires a client certificate, pass ${Flag.tlscert}.`]
          : []),
      );
  }
  if (/does not support 'tls'/.test(message)) {
    return unreached(
      "TLS is not enabled on the server",
      "To connect without TLS, use a nats:// URL and remove the TLS options.",
    );
  }
  if (/undefined error/.test(message)) return unreached("the connection was closed before the server sent INFO");
  return unreached(message || code || "unknown error");
}

function unreached(reason: string, hint?: string): Diagnosis {
  return { code: "CONNECT_FAILED", reason, hint };
}

interface RootError {
  readonly name: string;
  readonly message: string;
  readonly code?: string | undefined;
}

/** Returns the innermost error with a system error code, or else the error itself. */
function rootOf(error: unknown): RootError {
  let innermost: unknown = error;
  for (let depth = 0; depth < 5 && innermost instanceof Error && innermost.cause instanceof Error; depth++) {
    innermost = innermost.cause;
  }
  const first = innermost instanceof AggregateError ? innermost.errors[0] : innermost;
  if (!(first instanceof Error)) return { name: "Error", message: String(error ?? "") };
  const { code } = first as NodeJS.ErrnoException;
  return { name: first.name, message: first.message, code };
}

/** Connects to the port of a WebSocket server and returns why that fails, as a failed WebSocket gives no reason. */
function dialFailure(server: ServerAddress, timeoutMs: number): Promise<Error | undefined> {
  const { host, port, scheme } = server;
  if (scheme !== "wss") return outcomeOf(tcpDial({ host, port }), "connect", timeoutMs).then(({ error }) => error);
  const socket = tlsDial({ host, port, servername: isIP(host) > 0 ? undefined : host });
  return outcomeOf(socket, "secureConnect", timeoutMs).then(({ error }) => error);
}

/**
 * True if the server's greeting asks for a client certificate. With TLS 1.3 the client learns only after the handshake
 * that its certificate was rejected, and often the connection is closed before.
 */
async function wantsClientCertificate(server: ServerAddress, timeoutMs: number): Promise<boolean> {
  const { host, port } = server;
  const { data } = await outcomeOf(tcpDial({ host, port }), "data", timeoutMs);
  return /^INFO .*"tls_verify":\s*true/.test(data);
}

/** Waits for an event of a socket or for its failure, and then closes the socket. */
function outcomeOf(
  socket: Socket,
  event: string,
  timeoutMs: number,
): Promise<{ readonly error?: Error | undefined; readonly data: string }> {
  return new Promise((resolve) => {
    const done = (error?: Error, data = ""): void => {
      socket.destroy();
      resolve({ error, data });
    };
    socket.once(event, (data?: Buffer) => done(undefined, data?.toString("utf8")));
    socket.on("error", done);
    socket.once("close", () => done());
    socket.setTimeout(timeoutMs, () => done(Object.assign(new Error("timeout"), { name: "TimeoutError" })));
  });
}
