import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { RelightError } from "../../../errors.ts";
import type { Context } from "../../../system/context.ts";
import type { SessionDocument } from "../api.ts";
import { type AccessSettings, isLoopback } from "./access-settings.ts";
import { Sessions } from "./sessions.ts";

/** Decides who may use the web UI. */
export class Door {
  readonly settings: AccessSettings;
  readonly #sessions: Sessions;

  /** `log` gets each failed sign-in. */
  constructor(settings: AccessSettings, log: (text: string) => void, context: Context = {}) {
    this.settings = settings;
    this.#sessions = new Sessions(settings, log, context);
  }

  /** Before anything else. Throws NOT_ALLOWED. */
  check(request: IncomingMessage): void {
    refuseOtherSites(request, this.settings);
    const { users, proxy } = this.settings;
    if (users.size > 0 || (isLoopback(request.socket.localAddress) && !proxy)) return;
    throw new RelightError("NOT_ALLOWED", "without users, only the web UI's own host can see it", {
      hint: "Open it there, or through a tunnel to its loopback address. Or let people sign in: see docs/web.md.",
    });
  }

  /** null: nobody has to sign in. Throws NOT_SIGNED_IN. */
  userOf(request: IncomingMessage): string | null {
    if (this.settings.users.size === 0) return null;
    const user = this.#sessions.userOf(request);
    if (user !== undefined) return user;
    throw new RelightError("NOT_SIGNED_IN", "nobody has signed in");
  }

  /** Returns the header that remembers it. Throws NOT_SIGNED_IN, LOCKED. */
  signIn(request: IncomingMessage, { user, password }: Readonly<Record<string, unknown>>): Promise<string> {
    return this.#sessions.begin(request, user, password);
  }

  signOut(request: IncomingMessage): string {
    return this.#sessions.end(request);
  }

  sessionOf(user: string | null): SessionDocument {
    return { user, allow: user === null ? [] : this.settings.allow };
  }
}

/**
 * Throws NOT_ALLOWED for requests that another web site makes in somebody's browser. Such a site may have a name that
 * leads to this host, so only names that are known to be the web UI's count.
 */
function refuseOtherSites({ headers, method }: IncomingMessage, { tls, proxy }: AccessSettings): void {
  const { hostname, host } = URL.parse(`http://${headers.host}`) ?? { hostname: "", host: "" };
  const name = hostname.replace(/^\[|\]$/g, "");
  const isOwn = isIP(name) > 0 || name === "localhost" || name === proxy?.hostname || tls?.names.checkHost(name);
  if (!isOwn) throw refusal(`the web UI does not have the name "${name}"`);
  const site = headers["sec-fetch-site"];
  const isPage = headers["sec-fetch-mode"] === "navigate" && method === "GET";
  if (site !== undefined && site !== "same-origin" && site !== "none" && !isPage) {
    throw refusal("another web site has asked for this");
  }
  const { origin } = headers;
  if (method === "GET" || method === "HEAD" || origin === undefined) return;
  if (origin !== proxy?.origin && URL.parse(origin)?.host !== host)
    throw refusal(`the web site ${origin} has asked for this`);
}

const refusal = (text: string): RelightError =>
  new RelightError("NOT_ALLOWED", text, {
    hint: "Open the web UI by the address that it printed. Name the proxy that it is behind: see docs/web.md.",
  });
