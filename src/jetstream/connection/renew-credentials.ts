import { systemClock } from "../../system/clock.ts";
import type { LoadedCredentials } from "./load-credentials.ts";

/** After a failure to get a new user. */
const retryMs = 5_000;

/**
 * Credentials that are loaded again halfway to their expiry, and after each attempt to reconnect. The client asks for
 * them synchronously, so the next user has to be ready by then. The signal cancels the first `load`, whose errors
 * it throws.
 */
export async function renewingCredentials(
  load: (signal?: AbortSignal) => Promise<LoadedCredentials>,
  signal?: AbortSignal,
): Promise<LoadedCredentials> {
  let current = await load(signal);
  const closing = new AbortController();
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
      current = await load(closing.signal);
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
    get jwt() {
      return current.jwt;
    },
    get expires() {
      return current.expires;
    },
    renewUntil(closed) {
      isConnected = true;
      renewIn(halfLeft());
      void closed.finally(() => {
        isConnected = false;
        closing.abort();
        cancelRenewal?.();
      });
    },
  };
}
