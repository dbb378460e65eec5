import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { RelightError } from "../../../errors.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { dayMs } from "../../../time/duration.ts";
import type { SessionDocument, TokenSessionDocument } from "../api.ts";
import { type AccessSettings, isLoopback } from "./access-settings.ts";
import { certificateWarning } from "./certificate-expiry.ts";
import { Sessions } from "./sessions.ts";
import type { PageLog } from "./watched-files.ts";

/** How often the files of the users and of the certificate are read. A change takes two readings. */
const checkEveryMs = 1_000;

/** Decides who may use the web UI. */
export class Authenticator implements Disposable {
  readonly settings: AccessSettings;
  readonly #sessions: Sessions;
  readonly #log: PageLog;
  readonly #stopChecks: (() => void) | undefined;
  #expiryLoggedAt = Number.NEGATIVE_INFINITY;

  /** `log` gets each failed sign-in, and each change of the files. */
  constructor(settings: AccessSettings, log: PageLog, context: Context = {}) {
    this.settings = settings;
    this.#log = log;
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
    if (!this.settings.users) refuseOtherHosts(request);
    refuseOtherSites(request, this.settings);
  }

  /** null: the request has the token. Throws NOT_SIGNED_IN. */
  async userOf(request: IncomingMessage): Promise<string | null> {
    const { token } = this.settings;
    if (token) {
      await token.load(this.#log);
      if (token.admits(request)) return null;
      throw token.refusal(request);
    }
    const user = this.#sessions.userOf(request);
    if (user !== undefined) return user;
    throw new RelightError("NOT_SIGNED_IN", "not signed in");
  }

  /** Whether a request that was let in earlier, and is still open, would be let in now. */
  stillAdmits(request: IncomingMessage): boolean {
    return this.settings.token?.admits(request) ?? this.#sessions.has(request);
  }

  /** `cookie` is a Set-Cookie header. Throws NOT_SIGNED_IN, LOCKED. */
  async signIn(
    request: IncomingMessage,
    typed: Readonly<Record<string, unknown>>,
  ): Promise<{ readonly cookie: string; readonly session: SessionDocument | TokenSessionDocument }> {
    const { token } = this.settings;
    if (token) {
      await token.load(this.#log);
      const { cookie, key } = token.signIn(request, typed.token);
      return { cookie, session: { ...this.sessionOf(null), key } };
    }
    const cookie = await this.#sessions.begin(request, typed.user, typed.password);
    return { cookie, session: this.sessionOf(String(typed.user)) };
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

/** Throws NOT_ALLOWED for connections from other hosts, which would send the token and messages over the network. */
function refuseOtherHosts({ socket }: IncomingMessage): void {
  if (isLoopback(socket.localAddress)) return;
  throw new RelightError("NOT_ALLOWED", "the web UI accepts only local connections when no users are configured", {
    hint: "Open the web UI on its own host or through a tunnel, or configure a users file. See docs/web.md.",
  });
}

/**
 * Throws NOT_ALLOWED for requests that another web site makes in somebody's browser. Such a site may have a name that
 * leads to this host, so only names that are known to be the web UI's count.
 */
function refuseOtherSites({ headers, method }: IncomingMessage, { tls, proxy, token }: AccessSettings): void {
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
  // No other site has the key that goes with the token's cookie, so it cannot forge a request.
  if (token) return;
  const { origin } = headers;
  if (method === "GET" || method === "HEAD" || origin === undefined) return;
  if (origin !== proxy?.origin && URL.parse(origin)?.host !== host)
    throw refusal(`cross-origin request from ${origin} rejected`);
}

const refusal = (text: string): RelightError =>
  new RelightError("NOT_ALLOWED", text, {
    hint: "Open the web UI at the URL printed on startup. If you use a reverse proxy, configure its public URL. See docs/web.md.",
  });
