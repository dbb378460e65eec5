import { isRelightError, RelightError } from "../../errors.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { landingOf } from "../account-guard.ts";
import { connectedAs } from "../connected-as.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import type { ToldUser, Witness } from "../landing.ts";
import { logIn } from "./log-in.ts";

/** Where the servers put a given user. */
export interface Owner {
  readonly account: string;
  readonly domain: string | null;
  /** Undefined if the user may not ask for its permissions. */
  readonly told: ToldUser | undefined;
}

/** A restore may have brought the account of a refused user back. */
const refusalKeptMs = 5_000;
/** An auth callout may have changed its mind, and a server may be back. */
const answerKeptMs = 60_000;

interface Answer {
  readonly owner: Promise<Owner | RelightError>;
  until: number;
  hasFailed: boolean;
}

/** Asks the servers about given users. It keeps each answer for a while, because every account needs all of them. */
export class UserOwners {
  readonly #witness: Witness;
  readonly #answers = new Map<ConnectionSettings, Answer>();

  constructor(witness: Witness) {
    this.#witness = witness;
  }

  /** Returns the owner, or why it is not known. `isUrgent`: an earlier failure does not count. Throws CANCELLED. */
  async of(context: Context, user: ConnectionSettings, isUrgent: boolean): Promise<Owner | RelightError> {
    const clock = clockOf(context);
    const known = this.#answers.get(user);
    if (known && clock.monotonic() < known.until && !(isUrgent && known.hasFailed)) return await known.owner;
    const answer: Answer = { owner: this.#ask(context, user), until: Number.POSITIVE_INFINITY, hasFailed: false };
    this.#answers.set(user, answer);
    const owner = await answer.owner.catch((error: unknown) => {
      this.#answers.delete(user);
      throw error;
    });
    answer.hasFailed = isRelightError(owner);
    answer.until = clock.monotonic() + (isRelightError(owner, "AUTH_FAILED") ? refusalKeptMs : answerKeptMs);
    return owner;
  }

  async #ask({ signal }: Context, user: ConnectionSettings): Promise<Owner | RelightError> {
    try {
      await using session = await logIn({ signal }, { settings: user, witness: this.#witness });
      const { account, told } = landingOf(session.api.connection) ?? {};
      if (account === undefined)
        return new RelightError("PERMISSION_DENIED", "the user is not permitted to publish to $SYS.REQ.USER.INFO");
      const { server } = await connectedAs(session.api, { timeoutMs: user.timeoutMs });
      return { account, domain: /^\$JS\.([^.]+)\.API$/.exec(server.api)?.[1] ?? null, told };
    } catch (error) {
      if (isRelightError(error) && error.code !== "CANCELLED") return error;
      throw error;
    }
  }
}
