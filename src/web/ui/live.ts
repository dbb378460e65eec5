import { signal } from "@preact/signals";
import type { JobDocument } from "../server/api.ts";
import { hasContact, watchContact } from "./contact.ts";
import { apiUrl, lastAnswer } from "./server.ts";

/** Grows whenever documents may have changed. */
export const changes = signal(0);
/** Grows while the tab is hidden, so that the state in its title stays current. */
export const backgroundTicks = signal(0);
/** Grows when contact returns. Requests from before that may never be answered. */
export const reconnects = signal(0);
/** What the server told of jobs, by their ids. */
export const jobs = signal<ReadonlyMap<string, JobDocument>>(new Map());

/** Times on the page grow old without any event. */
const refreshMs = 30_000;
/** After this long without a heartbeat, the event stream is replaced. A proxy may keep a dead one open. */
const silenceMs = 12_000;

let events: EventSource | undefined;
let silence = 0;

function expectHeartbeat(): void {
  clearTimeout(silence);
  silence = window.setTimeout(connect, silenceMs);
}

function connect(): void {
  const isReconnect = events !== undefined;
  events?.close();
  clearTimeout(silence);
  // A browser has few connections to a server, and a hidden page needs none.
  if (document.hidden) return;
  events = new EventSource(apiUrl("events"));
  events.addEventListener("overview", () => changes.value++);
  events.addEventListener("job", ({ data }) => {
    const job = JSON.parse(data) as JobDocument;
    jobs.value = new Map(jobs.value).set(job.id, job);
  });
  events.addEventListener("heartbeat", () => {
    lastAnswer.value = performance.now();
    expectHeartbeat();
  });
  // Events are not replayed, so changes may have been missed before any connection but the first.
  let hasGap = isReconnect;
  events.addEventListener("open", () => {
    if (hasGap) changes.value++;
    hasGap = true;
  });
  expectHeartbeat();
}

export function subscribeToChanges(): void {
  connect();
  void watchContact();
  let hadContact = true;
  hasContact.subscribe((isBack) => {
    if (isBack && !hadContact) {
      reconnects.value = reconnects.peek() + 1;
      connect();
    }
    hadContact = isBack;
  });
  document.addEventListener("visibilitychange", () => {
    connect();
    if (!document.hidden) changes.value++;
  });
  setInterval(() => {
    if (document.hidden) backgroundTicks.value++;
    else changes.value++;
  }, refreshMs);
}
