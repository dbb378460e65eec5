import { RelightError } from "../../errors.ts";
import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/** The error for an account without streams. It names the account, because wrong credentials are a common cause. */
export async function noStreams(api: JetStreamApi): Promise<RelightError> {
  const as = await connectedAs(api);
  return new RelightError("NO_STREAMS", `no streams to back up (${connectedAsText(as)})`, {
    context: { account: as.account ?? null, user: as.user ?? null, server: as.server },
  });
}
