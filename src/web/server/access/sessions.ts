import { createHash, randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { setTimeout as wait } from "node:timers/promises";
import { hourMs } from "../../../duration.ts";
import { RelightError } from "../../../errors.ts";
import type { AccessSettings } from "./access-settings.ts";
import { isPassword } from "./passwords.ts";

/** Whoever does nothing for so long has to sign in again. */
const idleMs = 12 * hourMs;
/** After a wrong password everybody waits a little. */
const wrongMs = 500;
const mostWaiting = 20;

/** The people who have signed in. */
export class Sessions {
  readonly #settings: AccessSettings;
  /** By the hash of what the browser has. */
  readonly #sessions = new Map<string, { readonly user: string; usedAt: number }>();
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(settings: AccessSettings) {
    this.#settings = settings;
  }

  /** Returns the header that signs somebody in. Throws NOT_SIGNED_IN, LOCKED. */
  async begin(request: IncomingMessage, user: unknown, password: unknown): Promise<string> {
    if (this.#waiting >= mostWaiting) {
      throw new RelightError("LOCKED", "too many people sign in at once", { hint: "Try again in a minute." });
    }
    this.#waiting++;
    // One after another, so that nobody can guess quickly or keep all processors busy.
    const checked = this.#last.then(() => this.#check(String(user), String(password)));
    this.#last = checked.catch(() => {}).finally(() => this.#waiting--);
    if (!(await checked)) throw new RelightError("NOT_SIGNED_IN", "the name or the password is wrong");
    const secret = randomBytes(32).toString("base64url");
    this.#forgetOld();
    this.#sessions.set(hashOf(secret), { user: String(user), usedAt: performance.now() });
    return this.#cookie(request, secret);
  }

  /** Returns the header that signs somebody out. */
  end(request: IncomingMessage): string {
    this.#sessions.delete(hashOf(secretIn(request)));
    return `${this.#cookie(request, "")}; Max-Age=0`;
  }

  userOf(request: IncomingMessage): string | undefined {
    this.#forgetOld();
    const session = this.#sessions.get(hashOf(secretIn(request)));
    if (session) session.usedAt = performance.now();
    return session?.user;
  }

  async #check(user: string, password: string): Promise<boolean> {
    const isRight = (await isPassword(password, this.#settings.users.get(user))) && this.#settings.users.has(user);
    if (!isRight) await wait(wrongMs);
    return isRight;
  }

  #forgetOld(): void {
    for (const [hash, { usedAt }] of this.#sessions) {
      if (performance.now() - usedAt > idleMs) this.#sessions.delete(hash);
    }
  }

  #cookie(request: IncomingMessage, secret: string): string {
    const { tls, proxy } = this.#settings;
    return `${nameIn(request)}=${secret}; Path=/; HttpOnly; SameSite=Strict${tls || proxy ? "; Secure" : ""}`;
  }
}

/** Browsers give cookies to all ports of a host. */
const nameIn = ({ socket }: IncomingMessage): string => `relight-${socket.localPort}`;

function secretIn(request: IncomingMessage): string {
  const cookies = (request.headers.cookie ?? "").split("; ");
  const name = `${nameIn(request)}=`;
  return cookies.find((cookie) => cookie.startsWith(name))?.slice(name.length) ?? "";
}

const hashOf = (secret: string): string => createHash("sha256").update(secret).digest("base64url");
