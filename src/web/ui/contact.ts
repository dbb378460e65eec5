import { signal } from "@preact/signals";
import { callApi, lastAnswer } from "./server.ts";

/** False while Relight does not answer. A slow document does not count: the health check has its own request. */
export const hasContact = signal(true);

const checkEveryMs = 2_000;
/** A frozen process and some proxies keep connections open, so only a timeout detects the loss. */
const timeoutMs = 8_000;
/** Without contact, a request may be stuck on a dead connection. A new one finds the server sooner. */
const retryTimeoutMs = 3_000;
const retryEveryMs = 1_000;
/** One failed request is no outage. This is longer than the interval of the event stream's heartbeat. */
const graceMs = 6_000;

/**
 * Checks for as long as the page is open that Relight answers. Any answer counts, including an error and a heartbeat,
 * because slow documents can occupy all of the browser's connections and so delay the check itself.
 *
 * Each timer starts after a request. Browsers throttle only uninterrupted chains of timers to one a minute, so the
 * title of a hidden tab stays current too.
 */
export async function watchContact(): Promise<never> {
  lastAnswer.subscribe(() => {
    hasContact.value = true;
  });
  for (;;) {
    const startedAt = performance.now();
    const signal = AbortSignal.timeout(hasContact.value ? timeoutMs : retryTimeoutMs);
    await callApi("session", { signal }).catch(() => {});
    if (lastAnswer.value < Math.min(startedAt, performance.now() - graceMs)) hasContact.value = false;
    await new Promise((resolve) => setTimeout(resolve, hasContact.value ? checkEveryMs : retryEveryMs));
  }
}
