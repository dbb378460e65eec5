import { systemClock } from "../../system/clock.ts";
import type { LoadedCredentials } from "./load-credentials.ts";

/** After a failure to get a new user. */
const retryMs = 5_000;

/**
 * Credentials that are loaded again halfway to their expiry, and after each attempt to reconnect. The client asks for
 * them synchronously, so the next user has to be ready by then. Throws what the first `load` throws.
 */
export async function renewingCredentials(load: () => Promise<LoadedCredentials>): Promise<LoadedCredentials> {
  let current = await load();
  let cancelRenewal: (() => void) | undefined;
  let isConnected = false;
  let isLoading = false;
  const renewIn = (ms: number): void => {
    cancelRenewal?.();
    if (isConnected && Number.isFinite(ms)) {
      cancelRenewal = systemClock.after(Math.min(ms, 2 ** 30), renew, { inBackground: true });
    }
  };
  const halfLeft = (): number =>
    Math.max(250, (Number(current.expires ?? Number.POSITIVE_INFINITY) - systemClock.now()) / 2);
  const renew = async (): Promise<void> => {
    if (isLoading) return;
    isLoading = true;
    try {
      current = await load();
      renewIn(Number(current.expires) < systemClock.now() ? retryMs : halfLeft());
    } catch {
      // The old user may still work. If it does not, the connection reports that.
      renewIn(retryMs);
    } finally {
      isLoading = false;
    }
  };
  return {
    authenticate(nonce, userInfo) {
      if (isConnected) void renew();
      return current.authenticate(nonce, userInfo);
    },
    get expires() {
      return current.expires;
    },
    renewUntil(closed) {
      isConnected = true;
      renewIn(halfLeft());
      void closed.finally(() => {
        isConnected = false;
        cancelRenewal?.();
      });
    },
  };
}
