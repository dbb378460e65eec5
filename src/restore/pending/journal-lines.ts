import type { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { PendingRestores } from "./pending-restores.ts";

/** Notes which streams a restore has begun and finished, so that the same command can continue it. */
export interface Journal {
  /** The streams that the earlier run has restored, with their names on the server. */
  readonly finished: ReadonlyMap<string, string>;
  /** The command has a time such as "2h". Then the restore of a single stream needs a journal too. */
  readonly hasRelativeTime: boolean;
  /** Removes what the earlier run left half-made, unless something was published to it since. */
  cleanUp(session: Session, pending: PendingRestores): Promise<void>;
  /** `ordered`: the streams in the order in which they will begin. */
  begin(ordered: readonly PreparedRestore[]): Promise<void>;
  /** The stream is not touched before this has ended. */
  starts(prepared: PreparedRestore): void | Promise<void>;
  finishes(prepared: PreparedRestore, info: StreamInfo): void;
  end(results: readonly { readonly error?: RelightError; readonly stream: string }[]): Promise<void>;
}
