import { connect, type Socket } from "node:net";
import { type Context, clockOf } from "../../system/context.ts";

/** An address where a server listened when it last answered. */
export interface ListeningAddress {
  readonly host: string;
  readonly port: number;
  /**
   * A client port sends a greeting. A monitoring port answers requests, and opens before the server has read its store.
   */
  readonly kind: "client" | "monitor";
}

/** How long a process may take to identify itself, in ms. */
const timeoutMs = 1_500;
/** The server's name comes early in the answer of a monitoring port, so the rest is not read. */
const enough = 16_384;

/**
 * Whether a server's process seems to run although the cluster does not hear it. It may be reading a large store, be
 * suspended, or be cut off from the others. Returns the evidence for a person, or null. Null proves nothing. Another
 * server's name, or a closed connection, is no evidence.
 */
export async function signOfLife(
  context: Context,
  server: string,
  addresses: readonly ListeningAddress[],
): Promise<string | null> {
  const signs = await Promise.all(addresses.map((address) => probe(context, server, address)));
  return signs.find((sign) => sign !== null) ?? null;
}

async function probe(context: Context, server: string, { host, port, kind }: ListeningAddress): Promise<string | null> {
  const socket = connect({ host, port });
  const where = `${host.includes(":") ? `[${host}]` : host}:${port}`;
  try {
    const said = await firstData(
      context,
      socket,
      kind === "monitor" ? `GET /varz HTTP/1.0\r\nHost: ${where}\r\n\r\n` : null,
    );
    if (said === null) return null;
    if (said === "") return `${where} accepts connections but does not respond`;
    return /"server_name":\s*"((?:[^"\\]|\\.)*)"/.exec(said)?.[1] === server ? `the server responds at ${where}` : null;
  } finally {
    socket.destroy();
  }
}

/**
 * Returns what the port sent. Empty: connected, but nothing arrived. Null: no connection, or it was closed without
 * data.
 */
function firstData(context: Context, socket: Socket, question: string | null): Promise<string | null> {
  return new Promise((resolve) => {
    let connected = false;
    let text = "";
    const stopTimer = clockOf(context).after(timeoutMs, () => resolve(connected ? text : null));
    const end = (): void => {
      stopTimer();
      resolve(text === "" ? null : text);
    };
    socket.on("connect", () => {
      connected = true;
      if (question !== null) socket.write(question);
    });
    socket.on("data", (data: Buffer) => {
      text += data.toString("latin1");
      if (text.length >= enough || /"server_name":\s*"(?:[^"\\]|\\.)*"/.test(text)) end();
    });
    socket.on("error", end).on("close", end);
  });
}
