import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { resolve } from "node:path";
import { type ListenAddress, listenAddressText } from "../../../agent/listen.ts";
import { asRelightError, RelightError } from "../../../errors.ts";
import { ensureToken, tokenPath } from "./token-file.ts";
import { currentRuntime, tokenHint } from "./token-hint.ts";
import type { PageLog } from "./watched-files.ts";

/** A link in an alarm should still open months after the last visit. */
const cookieSeconds = 365 * 24 * 60 * 60;

/**
 * Protects a web UI that has no users. A script sends the token as `Authorization: Bearer`.
 *
 * A browser exchanges the token for a cookie and a key, and must send both. The cookie alone would not be a secret:
 * browsers send it to every port of the host, and so to any local user who gets the operator to open another port.
 * The page keeps the key in localStorage, which is separate for each port. The key goes into the query, because
 * downloads and EventSource cannot set headers. Both are derived from the token, so they outlive a restart, and end
 * when the token changes.
 */
export class AccessToken {
  readonly #path: string | undefined;
  readonly #certificate: string | undefined;
  #token: string | undefined;
  #fault: RelightError | undefined;
  #loading: Promise<string | undefined> | undefined;

  /** `certificate`: its path, if the web UI uses TLS. */
  constructor({ path, certificate }: { readonly path?: string; readonly certificate?: string | undefined } = {}) {
    this.#path = path;
    this.#certificate = certificate && resolve(certificate);
  }

  /**
   * Reads or creates the file. Each request does this, so a new token or a repaired directory needs no restart.
   * Returns undefined, and admits nobody, if the file cannot be used. Logs that once. Never throws.
   */
  load(log: PageLog): Promise<string | undefined> {
    this.#loading ??= this.#load(log).finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async #load(log: PageLog): Promise<string | undefined> {
    try {
      this.#token = await ensureToken(this.#path ?? tokenPath(), log);
      this.#fault = undefined;
    } catch (thrown) {
      const { message, hint, context } = asRelightError(thrown);
      const fault = new RelightError("NOT_SIGNED_IN", `the web UI is locked, because it has no token: ${message}`, {
        hint: context.isForeign ? hint : unusableHint,
      });
      if (!this.#fault) log(`${fault.message}. ${fault.hint}`);
      this.#token = undefined;
      this.#fault = fault;
    }
    return this.#token;
  }

  /** By the token that was last loaded. */
  admits({ headers, url = "" }: IncomingMessage): boolean {
    if (this.#token === undefined) return false;
    const bearer = /^Bearer +(\S+)$/i.exec(headers.authorization ?? "")?.[1];
    if (bearer !== undefined) return isSame(bearer, this.#token);
    const { cookie, key } = browserSecrets(this.#token);
    const hasCookie = (headers.cookie ?? "").split(";").some((sent) => isSame(sent.trim(), cookie));
    return hasCookie && isSame(URL.parse(url, "http://localhost")?.searchParams.get("key") ?? "", key);
  }

  /** Returns a Set-Cookie header and the key. Throws NOT_SIGNED_IN. */
  signIn(request: IncomingMessage, typed: unknown): { readonly cookie: string; readonly key: string } {
    if (this.#token === undefined || typeof typed !== "string" || !isSame(typed, this.#token)) {
      throw this.refusal(request, "invalid token");
    }
    const { cookie, key } = browserSecrets(this.#token);
    const secure = this.#certificate ? "; Secure" : "";
    return { cookie: `${cookie}; Max-Age=${cookieSeconds}; HttpOnly; SameSite=Strict${secure}`, key };
  }

  refusal({ socket, headers }: IncomingMessage, text?: string): RelightError {
    if (this.#fault) return this.#fault;
    const message =
      text ?? (/^Bearer /i.test(headers.authorization ?? "") ? "invalid token" : "the web UI requires a token");
    const host = (socket.localAddress ?? "127.0.0.1").replace("::ffff:", "");
    return new RelightError("NOT_SIGNED_IN", message, { hint: this.hint({ host, port: socket.localPort ?? 0 }) });
  }

  /** How to get the token, or how to repair its file. Call `load` first. */
  hint(address: ListenAddress): string {
    if (this.#fault) return this.#fault.hint;
    const source = {
      path: this.#path ?? tokenPath(),
      listen: listenAddressText(address),
      certificate: this.#certificate,
    };
    return tokenHint(source, currentRuntime());
  }
}

const unusableHint =
  "Make the directory writable, set XDG_STATE_HOME to a private directory, or configure a users file. See docs/web.md.";

/** The cookie's name depends on the token, so that web UIs on one host or behind tunnels do not overwrite each other's. */
function browserSecrets(token: string): { readonly cookie: string; readonly key: string } {
  const derive = (purpose: string): string => createHmac("sha256", token).update(purpose).digest("hex");
  return { cookie: `relight-${derive("name").slice(0, 12)}=${derive("cookie")}`, key: derive("key").slice(0, 32) };
}

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
const isSame = (sent: string, secret: string): boolean => timingSafeEqual(digest(sent), digest(secret));
