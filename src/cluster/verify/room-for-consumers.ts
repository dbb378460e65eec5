import { isRelightError } from "../../errors.ts";
import type { AccountInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";

/** What servers allow from 2.15 on, if neither the stream nor the account has a limit. */
const defaultMaxConsumers = 1_000;

/** Each account is asked once, since a user without the permission would get an error in the server's log each time. */
const accounts = new WeakMap<JetStreamApi, Promise<AccountInfo | undefined>>();

/**
 * How many consumers may be added to a stream so that one slot stays free for the application. The limit of an account
 * or a tier applies to each of its streams. It is unknown to a user who may not ask for it.
 */
export async function roomForConsumers(api: JetStreamApi, { config, state }: StreamInfo): Promise<number> {
  const asked = accounts.get(api) ?? accountOf(api);
  accounts.set(api, asked);
  const account = await asked;
  const tier = account?.tiers?.[`R${config.num_replicas ?? 1}`] as Pick<AccountInfo, "limits"> | undefined;
  const limit = Math.min(limitOf(config.max_consumers), limitOf((tier ?? account)?.limits.max_consumers));
  const byDefault = !Number.isFinite(limit) && isAtLeast(api.serverVersion, 2, 15);
  // With more consumers than the default, the server must have another limit.
  const most = byDefault && state.consumer_count <= defaultMaxConsumers ? defaultMaxConsumers : limit;
  return most - state.consumer_count - 1;
}

async function accountOf(api: JetStreamApi): Promise<AccountInfo | undefined> {
  try {
    return await api.accountInfo();
  } catch (error) {
    if (isRelightError(error, "PERMISSION_DENIED")) return undefined;
    accounts.delete(api);
    throw error;
  }
}
