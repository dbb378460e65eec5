import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { ErrorDocument } from "../../../src/web/server/api.ts";
import { EventHub } from "../../../src/web/server/http/event-hub.ts";
import { readJson, respond } from "../../../src/web/server/http/respond.ts";
import { pageFile } from "../../../src/web/server/page-files.ts";

/** Documents by method and path below /api/: "GET overview". A Refusal is an error with its status. */
export type Answers = Readonly<Record<string, object>>;

export class Refusal {
  readonly status: number;
  readonly error: ErrorDocument;

  constructor(status: number, error: ErrorDocument) {
    this.status = status;
    this.error = error;
  }
}

/** Serves the built page on loopback, and answers with whatever documents it was given. */
export class StandInServer implements AsyncDisposable {
  readonly events = new EventHub();
  /** What the page has sent. */
  readonly orders: { readonly to: string; readonly body: unknown }[] = [];
  answers: Answers;
  readonly #server: Server;
  readonly #eventStreams = new Set<ServerResponse>();
  #hold: { readonly urls: RegExp; readonly released: Promise<void> } | undefined;

  private constructor(answers: Answers) {
    this.answers = answers;
    this.#server = createServer((request, response) => void this.#answer(request, response));
  }

  static async start(answers: Answers): Promise<StandInServer> {
    const stand = new StandInServer(answers);
    await once(stand.#server.listen(0, "127.0.0.1"), "listening");
    return stand;
  }

  get address(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  /** Keeps matching requests and event streams open without a response, until the result is disposed of. */
  hold(urls: RegExp): Disposable {
    const { promise: released, resolve } = Promise.withResolvers<void>();
    this.#hold = { urls, released };
    const sockets = urls.test("/api/events") ? [...this.#eventStreams].map(({ socket }) => socket) : [];
    for (const socket of sockets) socket?.cork();
    return {
      [Symbol.dispose]: () => {
        this.#hold = undefined;
        for (const socket of sockets) socket?.uncork();
        resolve();
      },
    };
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = (request.url ?? "/").replace(/\?.*/, "");
    if (!path.startsWith("/api/")) return await respond(request, response, pageFile(path));
    if (this.#hold?.urls.test(request.url ?? "")) await this.#hold.released;
    if (response.closed) return;
    if (path === "/api/events") {
      this.#eventStreams.add(response.once("close", () => this.#eventStreams.delete(response)));
      return this.events.add(response);
    }
    const to = `${request.method} ${path.slice("/api/".length)}`;
    if (request.method !== "GET") this.orders.push({ to, body: await readJson(request) });
    const missing = new Refusal(404, { code: "USAGE", message: `there is no ${to}`, hint: "" });
    const answer =
      this.answers[`${to}${new URL(request.url ?? "/", this.address).search}`] ?? this.answers[to] ?? missing;
    const [status, content] = answer instanceof Refusal ? [answer.status, answer.error] : [200, answer];
    await respond(request, response, { status, type: "application/json", content: JSON.stringify(content) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.events[Symbol.dispose]();
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }
}
