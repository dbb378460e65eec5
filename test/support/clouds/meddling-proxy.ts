import { once } from "node:events";
import { readFileSync } from "node:fs";
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request,
  type Server,
  type ServerResponse,
} from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { fileURLToPath } from "node:url";

export interface Asked {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface Answered {
  readonly status: number;
  readonly headers?: IncomingHttpHeaders;
  readonly body?: Buffer | string;
  /** The connection ends after half of the body, or stays open and silent from there. */
  readonly half?: "cut" | "stuck";
}

/** "lost" ends the connection without an answer, and "silent" leaves it open. `forward` asks the real server. */
export type Meddle = (
  asked: Asked,
  forward: (changed?: Partial<Asked>) => Promise<Answered>,
) => Promise<Answered | "lost" | "silent">;

export const tlsFile = (name: string): string =>
  fileURLToPath(new URL(`../../../testdata/tls/${name}`, import.meta.url));

/** An HTTP server on loopback that passes requests to another, and lets a test change them and their answers. */
export class MeddlingProxy implements AsyncDisposable {
  meddle: Meddle = (_, forward) => forward();
  readonly asked: Asked[] = [];
  readonly origin: string;
  readonly #server: Server;
  readonly #target: string;

  private constructor(server: Server, origin: string, target: string) {
    this.#server = server;
    this.origin = origin;
    this.#target = target;
    server.on("request", (incoming, response) => this.#serve(incoming, response).catch(() => response.destroy()));
  }

  /** With `tls`, its certificate is signed by `tlsFile("ca.pem")`. */
  static async start(target = "", { tls = false } = {}): Promise<MeddlingProxy> {
    const server = tls
      ? createTlsServer({ cert: readFileSync(tlsFile("server.pem")), key: readFileSync(tlsFile("server-key.pem")) })
      : createServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    return new MeddlingProxy(server, `${tls ? "https" : "http"}://127.0.0.1:${port}`, target);
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url = "", headers } = incoming;
    const asked = { method, url: new URL(url, this.origin), headers, body: await buffer(incoming) };
    this.asked.push({ ...asked, body: asked.body.length > 10_000 ? Buffer.alloc(0) : asked.body });
    const answer = await this.meddle(asked, (changed) => this.#forward({ ...asked, ...changed }));
    if (answer === "silent") return;
    if (answer === "lost") return void response.destroy();
    const body = Buffer.from(answer.body ?? "");
    const { "transfer-encoding": _, ...kept } = answer.headers ?? {};
    response.writeHead(answer.status, method === "HEAD" ? kept : { ...kept, "content-length": body.length });
    if (answer.half === undefined) return void response.end(body);
    response.write(body.subarray(0, body.length >> 1), () => answer.half === "cut" && response.destroy());
  }

  async #forward({ method, url, headers: { "accept-encoding": _, ...headers }, body }: Asked): Promise<Answered> {
    const sent = request(this.#target + url.pathname + url.search, { method, headers, agent: false }).end(body);
    const [answer] = (await once(sent, "response")) as [IncomingMessage];
    const { connection: _closes, ...kept } = answer.headers;
    return { status: answer.statusCode ?? 0, headers: kept, body: await buffer(answer) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
  }
}

export const jsonAnswer = (value: unknown, status = 200): Answered => ({
  status,
  headers: { "content-type": "application/json" },
  body: JSON.stringify(value),
});

export const googleError = (status: number, reason: string): Answered =>
  jsonAnswer({ error: { code: status, message: `refused: ${reason}`, errors: [{ reason }] } }, status);

export const azureError = (status: number, code: string): Answered => ({
  status,
  headers: { "content-type": "application/xml", "x-ms-error-code": code, "x-ms-request-id": "1" },
  body: `<?xml version="1.0"?><Error><Code>${code}</Code><Message>refused\nRequestId:1</Message></Error>`,
});

/** Gives every DELETE this answer, and leaves the other requests to `others`. */
export const refusingDeletions =
  (answer: Answered, others: Meddle = (_, forward) => forward()): Meddle =>
  async (asked, forward) =>
    asked.method === "DELETE" ? answer : await others(asked, forward);
