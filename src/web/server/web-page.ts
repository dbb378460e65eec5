import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { setTimeout as wait } from "node:timers/promises";
import type { PageAgent } from "../../agent/agent-host.ts";
import { type ListenAddress, listen, parseListenAddress } from "../../agent/listen.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { asRelightError, type ErrorCode, ExitCode, RelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { pageFile } from "../page-files.ts";
import { type AccessSettings, localAccess, refuseOpenDoor } from "./access/access-settings.ts";
import { Door } from "./access/door.ts";
import type { ErrorDocument, JobDocument } from "./api.ts";
import { changeRoutes } from "./change-routes.ts";
import type { Servers } from "./changes/servers.ts";
import { EventHub } from "./http/event-hub.ts";
import { type Answer, readJson, respond } from "./http/respond.ts";
import { findRoute } from "./http/routes.ts";
import { PageView } from "./page-view.ts";
import { type Ask, readRoutes } from "./read-routes.ts";
import { Services } from "./services.ts";

export interface PageOptions {
  readonly repository: Repository;
  /** The agent shares its own. */
  readonly view: RepositoryView;
  /** Default: only this host, without signing in. */
  readonly access?: AccessSettings;
  readonly servers: Servers;
  /** Gets each failed sign-in, as a sentence. */
  readonly log?: (text: string) => void;
  /** Set if an agent serves the page. */
  readonly work?: PageAgent["work"];
}

/** While somebody looks at the page, the repository is read this often. */
const lookEveryMs = 10_000;

/** The page and all that it asks for. */
export class WebPage implements AsyncDisposable {
  readonly #view: PageView;
  readonly #door: Door;
  readonly #work: PageOptions["work"];
  readonly #services: Services;
  readonly #events = new EventHub();
  readonly #end = new AbortController();
  readonly #looking: Promise<void>;

  constructor({ repository, view, access = localAccess, servers, log = () => {}, work }: PageOptions) {
    this.#work = work;
    const { signal } = this.#end;
    const onChange = (job: JobDocument): void => {
      this.#events.send("job", job);
      if (job.state === "running") return;
      // The job may have ended an alarm.
      this.#view.outdate();
      this.#events.send("overview", {});
    };
    this.#services = new Services({ repository, servers, signal, onChange });
    this.#door = new Door(access, log);
    this.#view = new PageView(repository, view, this.#end.signal);
    this.#view.onChange = () => this.#events.send("overview", {});
    this.#looking = this.#look();
  }

  /** Answers a request. Never throws. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#answer(request, response);
    } catch (thrown) {
      const error = asRelightError(thrown);
      if (response.headersSent) return void response.destroy();
      const { code, message, hint } = error;
      await this.#json(request, response, { code, message, hint } satisfies ErrorDocument, { status: statusOf(error) });
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams: query } = new URL(request.url ?? "/", "http://localhost");
    const method = request.method === "HEAD" ? "GET" : request.method;
    this.#door.check(request);
    if (!pathname.startsWith("/api/") && method === "GET") {
      return await respond(request, response, pageFile(pathname));
    }
    if (pathname === "/api/session") return await this.#answerSession(request, response);
    const session = this.#door.sessionOf(this.#door.userOf(request));
    if (method === "GET" && pathname === "/api/events") return this.#events.add(response);
    const route = findRoute([...readRoutes, ...changeRoutes], method, pathname);
    if (!route) {
      const content: ErrorDocument = { code: "USAGE", message: `there is no ${method} ${pathname}`, hint: "" };
      return await this.#json(request, response, content, { status: 404 });
    }
    const left = new AbortController();
    response.once("close", () => left.abort());
    const ask: Ask = {
      ...{ words: route.words, query, session, view: this.#view, services: this.#services, work: this.#work },
      body: method === "GET" ? {} : await readJson(request),
      signal: AbortSignal.any([left.signal, this.#end.signal]),
    };
    await this.#json(request, response, await route.answer(ask));
  }

  async #answerSession(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method === "POST") {
      const typed = await readJson(request);
      const headers = { "set-cookie": await this.#door.signIn(request, typed) };
      return await this.#json(request, response, this.#door.sessionOf(String(typed.user)), { headers });
    }
    const isEnd = request.method === "DELETE";
    const headers = isEnd ? { "set-cookie": this.#door.signOut(request) } : {};
    const user = isEnd ? null : this.#door.userOf(request);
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

  async #look(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      await wait(lookEveryMs, undefined, { signal, ref: false }).catch(() => {});
      if (this.#events.isHeard && !signal.aborted) await this.#view.refresh().catch(() => {});
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort();
    await this.#services[Symbol.asyncDispose]();
    this.#events[Symbol.dispose]();
    await Promise.all([this.#looking, this.#view.end()]);
  }
}

const statuses: Partial<Record<ErrorCode, number>> = {
  ...{ STREAM_NOT_FOUND: 404, SNAPSHOT_NOT_FOUND: 404, MESSAGE_NOT_FOUND: 404, OBJECT_MISSING: 404 },
  ...{ NOT_SIGNED_IN: 401, WRONG_KEY: 403, NOT_ALLOWED: 403, LOCKED: 409, PLAN_OUTDATED: 409 },
};

function statusOf({ code, exitCode }: RelightError): number {
  if (exitCode === ExitCode.usage) return 400;
  return statuses[code] ?? (exitCode === ExitCode.unreachable ? 502 : 500);
}

export interface ServedPage extends AsyncDisposable {
  /** "http://127.0.0.1:8421/" */
  readonly address: string;
}

/** See `parseListenAddress`. Throws USAGE. */
export function listenAddress(typed: string): ListenAddress {
  const address = parseListenAddress(typed);
  if (address) return address;
  throw new RelightError("USAGE", `"${typed}" is not an address such as 127.0.0.1:8421`);
}

/** Where people find the page. */
export function addressOf({ host, port }: ListenAddress, { tls, proxy }: AccessSettings): string {
  return proxy?.href ?? `${tls ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}/`;
}

/** Throws USAGE where the port is taken, and where others could come in without signing in. */
export async function servePage(
  page: WebPage,
  { host, port }: ListenAddress,
  access: AccessSettings = localAccess,
): Promise<ServedPage> {
  refuseOpenDoor(host, access);
  const { tls } = access;
  const answer: RequestListener = (request, response) => void page.handle(request, response);
  const server = await listen(answer, { host, port, tls, hint: "Choose another port with --listen." });
  return {
    address: addressOf({ host, port: server.port }, access),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
