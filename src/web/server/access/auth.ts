import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { RelightError } from "../../../errors.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { dayMs } from "../../../time/duration.ts";
import type { SessionDocument } from "../api.ts";
import { type AccessSettings, isLoopback } from "./access-settings.ts";
import { certificateWarning } from "./certificate-expiry.ts";
import { signOfProxy } from "./forwarded.ts";
import { Sessions } from "./sessions.ts";
import type { PageLog } from "./watched-files.ts";

/** How often the files of the users and of the certificate are read. A change takes two readings. */
const checkEveryMs = 1_000;

/** Decides who may use the web UI. */
export class Authenticator implements Disposable {
  readonly settings: AccessSettings;
  readonly #sessions: Sessions;
  readonly #stopChecks: (() => void) | undefined;
  #expiryLoggedAt = Number.NEGATIVE_INFINITY;

  /** `log` gets each failed sign-in, and each change of the files. */
  constructor(settings: AccessSettings, log: PageLog, context: Context = {}) {
    this.settings = settings;
    this.#sessions = new Sessions(settings, log, context);
    const { users, tls } = settings;
    if (!users && !tls) return;
    const clock = clockOf(context);
    this.#stopChecks = clock.every(checkEveryMs, () => {
      void users?.check(log).then(() => this.#sessions.forgetEnded());
      void tls?.check(log);
      this.#logCertificateExpiry(log, clock.now());
    });
  }

  #logCertificateExpiry(log: PageLog, nowMs: number): void {
    const warning = certificateWarning(this.settings, nowMs);
    if (!warning || nowMs - this.#expiryLoggedAt < dayMs) return;
    this.#expiryLoggedAt = nowMs;
    log(`${warning.text}. ${warning.hint}`);
  }

  /** Before anything else. Throws NOT_ALLOWED. */
  check(request: IncomingMessage): void {
    if (!this.settings.users) refuseOtherHosts(request, this.settings);
    refuseOtherSites(request, this.settings);
  }

  /** null: nobody has to sign in. Throws NOT_SIGNED_IN. */
  userOf(request: IncomingMessage): string | null {
    if (!this.settings.users) return null;
    const user = this.#sessions.userOf(request);
    if (user !== undefined) return user;
    throw new RelightError("NOT_SIGNED_IN", "not signed in");
  }

  /** Whether a request that was let in earlier, and is still open, would be let in now. */
  stillAdmits(request: IncomingMessage): boolean {
    return !this.settings.users || this.#sessions.has(request);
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

  [Symbol.dispose](): void {
    this.#stopChecks?.();
  }
}

/** Throws NOT_ALLOWED for requests from other hosts. Through a proxy on this host, they come to a loopback address too. */
function refuseOtherHosts(request: IncomingMessage, { proxy }: AccessSettings): void {
  const rule = "the web UI accepts only local connections when no users are configured";
  if (proxy || !isLoopback(request.socket.localAddress)) {
    throw new RelightError("NOT_ALLOWED", rule, {
      hint: "Open the web UI on its own host or through a tunnel, or configure a users file. See docs/web.md.",
    });
  }
  const sign = signOfProxy(request);
  if (sign === undefined) return;
  throw new RelightError("NOT_ALLOWED", `${rule}, but this request came through a proxy (${sign})`, {
    hint: "Anyone with access to the proxy could read backed-up messages. Configure a users file and the proxy's public URL. See docs/web.md.",
  });
}

/**
 * Throws NOT_ALLOWED for requests that another web site makes in somebody's browser. Such a site may have a name that
 * leads to this host, so only names that are known to be the web UI's count.
 */
function refuseOtherSites({ headers, method }: IncomingMessage, { tls, proxy }: AccessSettings): void {
  const { hostname, host } = URL.parse(`http://${headers.host}`) ?? { hostname: "", host: "" };
  const name = hostname.replace(/^\[|\]$/g, "");
  const isOwn =
    isIP(name) > 0 || name === "localhost" || name === proxy?.hostname || tls?.current.names.checkHost(name);
  if (!isOwn) throw refusal(`host name "${name}" is not allowed for the web UI`);
  const site = headers["sec-fetch-site"];
  const isPage = headers["sec-fetch-mode"] === "navigate" && method === "GET";
  if (site !== undefined && site !== "same-origin" && site !== "none" && !isPage) {
    throw refusal("cross-site request rejected");
  }
  const { origin } = headers;
  if (method === "GET" || method === "HEAD" || origin === undefined) return;
  if (origin !== proxy?.origin && URL.parse(origin)?.host !== host)
    throw refusal(`cross-origin request from ${origin} rejected`);
}

const refusal = (text: string): RelightError =>
  new RelightError("NOT_ALLOWED", text, {
    hint: "Open the web UI at the URL printed on startup. If you use a reverse proxy, configure its public URL. See docs/web.md.",
  });
