import { countSpareConnections } from "../../jetstream/accounts/free-connections.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import type { Context } from "../../system/context.ts";
import { inTurns, type Turns } from "../../system/in-parallel.ts";
import type { NamedSession } from "./named-accounts.ts";

/**
 * Limits a run's dedicated connections to half of each account's free connections, so that applications can still
 * connect. The minimum is one, so a reader that opened a second connection before closing its first would deadlock.
 * The limit is looked up on first use, because most incremental backups need no dedicated connection.
 */
export class ConnectionBudget {
  readonly #context: Context;
  /** One semaphore per account, or undefined if the account has no known limit. */
  readonly #semaphores = new Map<string, Promise<Turns | undefined>>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns the session with a `dedicate` that waits while the account's budget is used up. */
  limit({ account, session }: NamedSession): NamedSession {
    const dedicate = async (): Promise<Wire> => {
      const semaphore = await this.#semaphore(session, splitIdentity(account).account);
      if (!semaphore) return await session.dedicate();
      const opened = Promise.withResolvers<Wire>();
      semaphore(async () => {
        const connection = await session.dedicate();
        opened.resolve(connection);
        await connection.closed();
      }).catch(opened.reject);
      return await opened.promise;
    };
    return { account, session: { ...session, dedicate } };
  }

  #semaphore(session: Session, accountId: string): Promise<Turns | undefined> {
    const semaphore =
      this.#semaphores.get(accountId) ??
      countSpareConnections(this.#context, session, accountId).then((spare) =>
        spare === undefined ? undefined : inTurns(spare),
      );
    this.#semaphores.set(accountId, semaphore);
    return semaphore;
  }
}
