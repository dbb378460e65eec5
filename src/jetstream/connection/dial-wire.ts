import { isIP, type Socket, connect as tcpDial } from "node:net";
import { type ConnectionOptions, checkServerIdentity, connect as tlsDial } from "node:tls";
import { clockOf } from "../../system/context.ts";
import { relightLanguage } from "../client-language.ts";
import { type Greeting, WireConnection } from "../wire/wire-connection.ts";
import type { Dialling } from "./dialling.ts";
import type { LoadedTls } from "./load-tls.ts";
import { isWebSocket, type ServerAddress } from "./server-url.ts";

/** Largest greeting in bytes. It can name many servers. */
const maxGreeting = 1024 * 1024;

/**
 * Connects a {@link WireConnection} by TCP or TLS. Returns undefined for WebSockets and after any failure: the caller
 * then uses the NATS client, which connects or gives the reason.
 */
export async function dialWire(server: ServerAddress, dialling: Dialling): Promise<WireConnection | undefined> {
  const { settings, signal } = dialling;
  if (isWebSocket(server) || signal?.aborted) return undefined;
  const attempt = new AbortController();
  const giveUp = (): void => attempt.abort();
  const cancelTimeout = clockOf(dialling).after(settings.timeoutMs, giveUp);
  signal?.addEventListener("abort", giveUp, { once: true });
  try {
    return (await dialPlain(server, dialling, attempt.signal)) ?? (await dialTls(server, dialling, attempt.signal));
  } catch {
    attempt.abort();
    return undefined;
  } finally {
    cancelTimeout();
    signal?.removeEventListener("abort", giveUp);
  }
}

/** Connects without TLS. Returns undefined if TLS is required. */
async function dialPlain(
  server: ServerAddress,
  dialling: Dialling,
  signal: AbortSignal,
): Promise<WireConnection | undefined> {
  if (dialling.tls !== undefined) return undefined;
  const { host, port } = server;
  const wire = newWire(dialling, signal);
  // Node accepts a function for the buffer, but its types do not.
  const onread = wire.onread as unknown as { buffer: Uint8Array; callback: (bytes: number) => boolean };
  const greeting = await wire.attach(tcpDial({ host, port, onread, noDelay: true }), { reads: true });
  // Use TLS if the server offers it, as the NATS client does.
  if (greeting.tls_required || greeting.tls_available) {
    await wire.close();
    return undefined;
  }
  return introduced(wire, greeting, server, dialling);
}

async function dialTls(server: ServerAddress, dialling: Dialling, signal: AbortSignal): Promise<WireConnection> {
  const { host, port } = server;
  const { tls = {} } = dialling;
  const wire = newWire(dialling, signal);
  if (tls.handshakeFirst) {
    return introduced(wire, await wire.attach(await secured(server, tls, signal)), server, dialling);
  }
  const socket = tcpDial({ host, port, noDelay: true, signal });
  const greeting = await greetingOf(socket, signal);
  await wire.attach(await secured(server, tls, signal, socket), { greeting });
  return introduced(wire, greeting, server, dialling);
}

/** Returns a connection that closes when the attempt is cancelled. */
function newWire({ settings }: Dialling, signal: AbortSignal): WireConnection {
  const wire = new WireConnection({ inboxPrefix: settings.inboxPrefix });
  signal.addEventListener("abort", () => void wire.close(), { once: true });
  return wire;
}

async function introduced(
  wire: WireConnection,
  { nonce }: Greeting,
  server: ServerAddress,
  { settings, credentials, tls }: Dialling,
): Promise<WireConnection> {
  await wire.introduce({
    verbose: false,
    pedantic: false,
    tls_required: tls !== undefined,
    name: settings.name,
    lang: relightLanguage,
    version: "1",
    protocol: 1,
    headers: true,
    no_responders: true,
    ...credentials.authenticate(nonce, server.userInfo),
  });
  return wire;
}

/** Returns a TLS socket after the handshake, whose certificate matches the requested host. */
async function secured(server: ServerAddress, tls: LoadedTls, signal: AbortSignal, socket?: Socket): Promise<Socket> {
  const { host, port, tlsName: name = host } = server;
  const { handshakeFirst: _, ...files } = tls;
  const options: ConnectionOptions = {
    ...files,
    ...(socket ? { socket } : { host, port }),
    servername: isIP(name) > 0 ? undefined : name,
    checkServerIdentity: (_name, certificate) => checkServerIdentity(name, certificate),
  };
  const secure = tlsDial(options);
  await eventOf(secure, "secureConnect", signal);
  return secure;
}

/** Reads only the server's first line. */
export async function greetingOf(socket: Socket, signal: AbortSignal): Promise<Greeting> {
  let text = "";
  for (;;) {
    const bytes = (await eventOf(socket, "data", signal)) as Buffer;
    text += bytes.toString("latin1");
    const end = text.indexOf("\n");
    if (end === text.length - 1 && text.startsWith("INFO ")) {
      socket.pause();
      const greeting = JSON.parse(Buffer.from(text.slice(5), "latin1").toString("utf8")) as Greeting;
      if (!greeting.tls_required && !greeting.tls_available) throw new Error("TLS is not enabled on the server");
      return greeting;
    }
    if (end >= 0 || text.length > maxGreeting) throw new Error("the server did not send a NATS INFO message");
  }
}

/**
 * Waits for an event of a socket and returns its value. If the socket fails or closes, or the signal is aborted, it
 * destroys the socket and rejects.
 */
function eventOf(socket: Socket, event: string, signal: AbortSignal): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  const fail = (error?: unknown): void => {
    socket.destroy();
    reject(error instanceof Error ? error : new Error("the connection was closed"));
  };
  // Keep the error listener: an unhandled later error would end the process.
  socket.on("error", fail).once("end", fail).once("close", fail).once(event, resolve);
  signal.addEventListener("abort", fail, { once: true });
  return promise.finally(() => {
    socket.off("end", fail).off("close", fail).off(event, resolve);
    signal.removeEventListener("abort", fail);
  });
}
