import type { IncomingMessage } from "node:http";
import { RelightError } from "../../../errors.ts";
import type { SessionDocument } from "../api.ts";
import { type AccessSettings, isLoopback } from "./access-settings.ts";
import { refuseOtherSites } from "./refuse-other-sites.ts";
import { Sessions } from "./sessions.ts";

/** Decides who may use the page. */
export class Door {
  readonly settings: AccessSettings;
  readonly #sessions: Sessions;

  constructor(settings: AccessSettings) {
    this.settings = settings;
    this.#sessions = new Sessions(settings);
  }

  /** Before anything else. Throws NOT_ALLOWED. */
  check(request: IncomingMessage): void {
    refuseOtherSites(request, this.settings);
    const { users, proxy } = this.settings;
    if (users.size > 0 || (isLoopback(request.socket.localAddress) && !proxy)) return;
    throw new RelightError("NOT_ALLOWED", "without users, only the page's own host can see it", {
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
