import type { IncomingMessage, ServerResponse } from "node:http";
import { asRelightError, type ErrorCode, ExitCode, type RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { AccessSettings } from "./access/access-settings.ts";
import { Authenticator } from "./access/auth.ts";
import type { PageLog } from "./access/watched-files.ts";
import type { ErrorDocument, SessionDocument } from "./api.ts";
import { EventHub } from "./http/event-hub.ts";
import { type Answer, Download, readJson, respond, sendDownload } from "./http/respond.ts";
import { pageFile } from "./page-files.ts";

/** A request for a document, from somebody who may see the page. */
export interface DocumentRequest {
  readonly method: string | undefined;
  readonly url: URL;
  readonly session: SessionDocument;
  readonly body: () => Promise<Readonly<Record<string, unknown>>>;
  /** Aborted when the browser has left. */
  readonly signal: AbortSignal;
}

/** Returns undefined for a path that it does not know. */
type Documents = (request: DocumentRequest) => Promise<unknown>;

/** The part of the page that needs no repository: its files, signing in, events, and errors as JSON. */
export class PageFront implements Disposable {
  readonly events: EventHub;
  readonly #door: Authenticator;
  readonly #documents: Documents;

  /** `log` gets each failed sign-in, and each change of the users or the certificate. */
  constructor(access: AccessSettings, log: PageLog, documents: Documents, context: Context = {}) {
    this.events = new EventHub(context);
    this.#door = new Authenticator(access, log, context);
    this.#documents = documents;
  }

  /** Answers a request. Never throws. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response);
    } catch (thrown) {
      const error = asRelightError(thrown);
      if (response.headersSent) return void response.destroy();
      const { code, message, hint } = error;
      const status = statusOf(error);
      const headers = status === 401 && this.#door.settings.token ? { "www-authenticate": "Bearer" } : {};
      await this.#json(request, response, { code, message, hint } satisfies ErrorDocument, { status, headers });
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? "/", "http://localhost");
    const method = request.method === "HEAD" ? "GET" : request.method;
    this.#door.check(request);
    const basePath = this.#door.settings.proxy?.pathname ?? "/";
    if (`${url.pathname}/` === basePath) return void response.writeHead(308, { location: basePath }).end();
    // Some proxies strip the public URL's path, and others pass it on.
    if (url.pathname.startsWith(basePath)) url.pathname = url.pathname.slice(basePath.length - 1);
    const { pathname } = url;
    if (!pathname.startsWith("/api/") && method === "GET") {
      return await respond(request, response, pageFile(pathname));
    }
    if (pathname === "/api/session") return await this.#answerSession(request, response);
    const session = this.#door.sessionOf(await this.#door.userOf(request));
    // The client may have left during that check, and then no "close" event follows.
    if (response.closed) return;
    if (method === "GET" && pathname === "/api/events") {
      return this.events.add(response, () => this.#door.stillAdmits(request));
    }
    const left = new AbortController();
    response.once("close", () => left.abort());
    const body: DocumentRequest["body"] = async () => (method === "GET" ? {} : await readJson(request));
    const document = await this.#documents({ method, url, session, body, signal: left.signal });
    if (document instanceof Download) return await sendDownload(response, document);
    if (document !== undefined) return await this.#json(request, response, document);
    const content: ErrorDocument = { code: "USAGE", message: `unknown endpoint: ${method} ${pathname}`, hint: "" };
    await this.#json(request, response, content, { status: 404 });
  }

  async #answerSession(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method === "POST") {
      const { cookie, session } = await this.#door.signIn(request, await readJson(request));
      return await this.#json(request, response, session, { headers: { "set-cookie": cookie } });
    }
    const isEnd = request.method === "DELETE";
    const headers = isEnd ? { "set-cookie": this.#door.signOut(request) } : {};
    const user = isEnd ? null : await this.#door.userOf(request);
    await this.#json(request, response, this.#door.sessionOf(user), { headers });
  }

  #json(
    request: IncomingMessage,
    response: ServerResponse,
    content: unknown,
    more: Partial<Answer> = {},
  ): Promise<void> {
    return respond(request, response, { ...more, type: "application/json", content: JSON.stringify(content) });
  }

  [Symbol.dispose](): void {
    this.#door[Symbol.dispose]();
    this.events[Symbol.dispose]();
  }
}

const statuses: Partial<Record<ErrorCode, number>> = {
  STREAM_NOT_FOUND: 404,
  SNAPSHOT_NOT_FOUND: 404,
  BACKUP_EXPIRED: 404,
  MESSAGE_NOT_FOUND: 404,
  OBJECT_MISSING: 404,
  NOT_SIGNED_IN: 401,
  WRONG_KEY: 403,
  NOT_ALLOWED: 403,
  LOCKED: 409,
  PLAN_OUTDATED: 409,
  RESTORE_REFUSED: 409,
  STREAM_NOT_LOADED: 409,
  SITE_MISMATCH: 409,
};

function statusOf({ code, exitCode }: RelightError): number {
  if (exitCode === ExitCode.usage) return 400;
  return statuses[code] ?? (exitCode === ExitCode.unreachable ? 502 : 500);
}
