import { createHash, randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { RelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { hourMs, spanText } from "../../../time/duration.ts";
import type { AccessSettings } from "./access-settings.ts";
import { FailedSignIns } from "./failed-sign-ins.ts";
import { isPassword } from "./passwords.ts";

/** Whoever does nothing for so long has to sign in again. */
const idleMs = 12 * hourMs;
/** After a wrong password everybody waits a little. */
const wrongMs = 500;
const maxWaiting = 20;

interface Session {
  readonly user: string;
  /** The hash of the password that the user signed in with. */
  readonly password: string;
  usedAt: number;
}

/** The people who have signed in. A session ends when its user is removed, or gets another password. */
export class Sessions {
  readonly #settings: AccessSettings;
  /** By the hash of what the browser has. */
  readonly #sessions = new Map<string, Session>();
  readonly #failed = new FailedSignIns();
  readonly #log: (text: string) => void;
  readonly #clock: Clock;
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(settings: AccessSettings, log: (text: string) => void, context: Context = {}) {
    this.#clock = clockOf(context);
    this.#log = log;
    this.#settings = settings;
  }

  /** Returns the header that signs somebody in. Throws NOT_SIGNED_IN, LOCKED. */
  async begin(request: IncomingMessage, user: unknown, password: unknown): Promise<string> {
    if (this.#waiting >= maxWaiting) {
      throw new RelightError("LOCKED", "too many concurrent sign-in attempts", { hint: "Try again in a minute." });
    }
    this.#waiting++;
    const from = request.socket.remoteAddress ?? "an unknown address";
    // One after another, so that nobody can guess quickly or keep all processors busy.
    const checked = this.#last.then(() => this.#check(from, String(user), String(password)));
    this.#last = checked.catch(() => {}).finally(() => this.#waiting--);
    const hash = await checked;
    if (hash === undefined) throw new RelightError("NOT_SIGNED_IN", "invalid user name or password");
    const secret = randomBytes(32).toString("base64url");
    this.forgetEnded();
    this.#sessions.set(hashOf(secret), { user: String(user), password: hash, usedAt: this.#clock.monotonic() });
    return this.#cookie(request, secret);
  }

  /** Returns the header that signs somebody out. */
  end(request: IncomingMessage): string {
    this.#sessions.delete(hashOf(secretIn(request)));
    return `${this.#cookie(request, "")}; Max-Age=0`;
  }

  userOf(request: IncomingMessage): string | undefined {
    this.forgetEnded();
    const session = this.#sessions.get(hashOf(secretIn(request)));
    if (session) session.usedAt = this.#clock.monotonic();
    return session?.user;
  }

  /** Unlike `userOf`, this does not count as a use of the session. */
  has(request: IncomingMessage): boolean {
    this.forgetEnded();
    return this.#sessions.has(hashOf(secretIn(request)));
  }

  forgetEnded(): void {
    for (const [hash, { user, password, usedAt }] of this.#sessions) {
      const isIdle = this.#clock.monotonic() - usedAt > idleMs;
      if (isIdle || this.#settings.users?.current.get(user) !== password) this.#sessions.delete(hash);
    }
  }

  /** Returns the hash that the password matches. */
  async #check(from: string, user: string, password: string): Promise<string | undefined> {
    // With the address in it, a stranger's failures do not lock out the owner of the name.
    const who = hashOf(`${from} ${user}`);
    const waitMs = this.#failed.waitMs(who, this.#clock.monotonic());
    if (waitMs > 0) {
      const hint = `Try again in ${spanText(waitMs, { roundUp: true, inWords: true })}.`;
      throw new RelightError("LOCKED", "too many failed sign-in attempts", { hint });
    }
    const hash = this.#settings.users?.current.get(user);
    const isKnown = hash !== undefined;
    if ((await isPassword(password, hash)) && isKnown) {
      this.#failed.forget(who);
      return hash;
    }
    await this.#clock.sleep(wrongMs);
    const count = this.#failed.add(who, this.#clock.monotonic());
    // An unknown name may be a password that was typed into the wrong field.
    const name = isKnown ? `user ${user}` : "an unknown user";
    this.#log(`sign-in failed for ${name} from ${from}${count > 1 ? ` (${count} consecutive failures)` : ""}`);
    return undefined;
  }

  #cookie(request: IncomingMessage, secret: string): string {
    const { tls, proxy } = this.#settings;
    // Without Path, the browser scopes the cookie to the API directory of the URL that it used. Other applications on
    // a shared host then never receive the cookie, and a port forward that bypasses the proxy still works.
    const scope = proxy && proxy.pathname !== "/" ? "" : "; Path=/";
    return `${nameIn(request)}=${secret}${scope}; HttpOnly; SameSite=Strict${tls || proxy ? "; Secure" : ""}`;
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
