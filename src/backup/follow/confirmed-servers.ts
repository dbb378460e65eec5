import { asRelightError, type RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";

/** Resolves only if the session's servers are the repository's site. */
export type ConfirmSite = (session: Session) => Promise<void>;

/** The server processes that a follower may read from. A client reconnects by itself, and its address may lead elsewhere then. */
export class ConfirmedServers {
  readonly #confirm: ConfirmSite | undefined;
  readonly #onTrouble: (error: RelightError | undefined) => void;
  readonly #ids = new Set<string | undefined>();
  #isAsking = false;

  constructor(confirm: ConfirmSite | undefined, onTrouble: (error: RelightError | undefined) => void) {
    this.#confirm = confirm;
    this.#onTrouble = onTrouble;
  }

  /** The caller has just confirmed these servers. */
  add(ids: readonly string[]): void {
    for (const id of ids) this.#ids.add(id);
  }

  has(session: Session): boolean {
    return this.#confirm === undefined || this.#ids.has(idOf(session));
  }

  /** Begins to confirm the session's server, if that is a new one. Call it again until `has` is true. */
  lookAt(session: Session): void {
    const id = idOf(session);
    if (id === undefined || this.has(session) || this.#isAsking) return;
    this.#isAsking = true;
    void this.#confirm?.(session)
      .then(() => void (idOf(session) === id && this.#ids.add(id)), asRelightError)
      .then((error) => {
        this.#isAsking = false;
        this.#onTrouble(error);
      });
  }
}

/** Call it before the site is confirmed, because a client may reconnect meanwhile. */
export const serverIdsOf = (sessions: readonly Session[]): readonly string[] =>
  sessions.flatMap((session) => idOf(session) ?? []);

const idOf = ({ api }: Session): string | undefined => api.connection.info?.server_id;
