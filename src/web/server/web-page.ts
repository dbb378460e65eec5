import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { PageAgent } from "../../agent/agent-host.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { type ListenAddress, listen } from "../../agent/listen.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Clock } from "../../system/clock.ts";
import { type AccessSettings, requireSecureAccess } from "./access/access-settings.ts";
import type { PageLog } from "./access/watched-files.ts";
import type { JobDocument } from "./api.ts";
import { changeRoutes } from "./change-routes.ts";
import type { Servers } from "./changes/servers.ts";
import { withNames } from "./documents/with-names.ts";
import { Download } from "./http/respond.ts";
import { findRoute } from "./http/routes.ts";
import { type DocumentRequest, PageFront } from "./page-front.ts";
import { PageView } from "./page-view.ts";
import { type Ask, readRoutes } from "./read-routes.ts";
import { Services } from "./services.ts";
import { webUiUrl } from "./web-address.ts";

export interface PageOptions {
  readonly repository: Repository;
  /** The agent shares its own. */
  readonly view: RepositoryView;
  readonly access: AccessSettings;
  readonly servers: Servers;
  /** Gets each failed sign-in, and each change of the users or the certificate. */
  readonly log?: PageLog;
  /** Set if an agent serves the page. */
  readonly work?: PageAgent["work"];
  readonly settings?: AgentSettings;
}

/** A check for changes that the agent has made costs no request to the store. */
const pollEveryMs = 1_000;

/** The page and all that it asks for. */
export class WebPage implements AsyncDisposable {
  readonly #view: PageView;
  readonly #front: PageFront;
  readonly #host: Pick<Ask, "work" | "settings" | "access">;
  readonly #services: Services;
  readonly #end = new AbortController();
  readonly #looking: Promise<void>;

  constructor({ repository, view, access, servers, log = () => {}, work, settings }: PageOptions) {
    this.#host = { work, settings, access };
    this.#front = new PageFront(access, log, (request) => this.#document(request), { clock: view.clock });
    const { signal } = this.#end;
    const onChange = (job: JobDocument): void => {
      this.#front.events.send("job", withNames(job, view.facts.site?.names));
      if (job.state === "running") return;
      // The job may have ended an alarm.
      this.#view.outdate();
      this.#front.events.send("overview", {});
    };
    this.#services = new Services({ repository, servers, signal, onChange });
    this.#view = new PageView(repository, view, this.#end.signal);
    this.#view.onChange = () => this.#front.events.send("overview", {});
    this.#looking = this.#look(view.clock);
  }

  /** Answers a request. Never throws. */
  handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    return this.#front.handle(request, response);
  }

  async #document({ method, url, session, body, signal }: DocumentRequest): Promise<unknown> {
    const route = findRoute([...readRoutes, ...changeRoutes], method, url.pathname);
    const document = await route
      ?.answer({
        words: route.words,
        query: url.searchParams,
        session,
        body: await body(),
        view: this.#view,
        services: this.#services,
        ...this.#host,
        signal: AbortSignal.any([signal, this.#end.signal]),
      })
      .catch((thrown: unknown) => {
        const error = asRelightError(thrown);
        const { message, hint } = withNames({ message: error.message, hint: error.hint }, this.#view.facts.site?.names);
        throw new RelightError(error.code, message, { hint, context: error.context, cause: error });
      });
    return document instanceof Download ? document : withNames(document, this.#view.facts.site?.names);
  }

  async #look(clock: Clock): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      await clock.sleep(pollEveryMs, signal);
      if (this.#front.events.isHeard && !signal.aborted) await this.#view.poll().catch(() => {});
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort();
    await this.#services[Symbol.asyncDispose]();
    this.#front[Symbol.dispose]();
    await Promise.all([this.#looking, this.#view.end()]);
  }
}

export interface ServedPage extends AsyncDisposable {
  /** "http://127.0.0.1:8421/" */
  readonly address: string;
  readonly port: number;
}

/** Throws USAGE where the port is taken, and where other hosts could reach a web UI without users or TLS. */
export async function servePage(
  page: WebPage,
  { host, port }: ListenAddress,
  access: AccessSettings,
): Promise<ServedPage> {
  requireSecureAccess(host, access);
  const { tls } = access;
  const answer: RequestListener = (request, response) => void page.handle(request, response);
  const server = await listen(answer, { host, port, tls, hint: `Choose another port with ${Flag.listen}.` });
  return {
    port: server.port,
    address: webUiUrl({ host, port: server.port }, access),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
