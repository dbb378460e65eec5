import { signal } from "@preact/signals";
import type { JobDocument } from "../server/api.ts";
import { apiUrl } from "./server.ts";

/** Grows whenever documents may have changed. */
export const changes = signal(0);
/** Grows while the tab is hidden, so that the state in its title stays current. */
export const backgroundTicks = signal(0);
/** Whether the server tells what changes. */
export const isConnected = signal(true);
/** What the server told of jobs, by their ids. */
export const jobs = signal<ReadonlyMap<string, JobDocument>>(new Map());

/** Times on the page grow old without any event. */
const refreshMs = 60_000;
const retryMs = 5_000;
/** Proxies end connections now and then, and the browser makes new ones. */
const timeoutMs = 8_000;

let events: EventSource | undefined;
let losing = 0;

function connect(): void {
  events?.close();
  // A browser has few connections to a server, and a hidden page needs none.
  if (document.hidden) return;
  events = new EventSource(apiUrl("events"));
  events.addEventListener("overview", () => changes.value++);
  events.addEventListener("job", ({ data }) => {
    const job = JSON.parse(data) as JobDocument;
    jobs.value = new Map(jobs.value).set(job.id, job);
  });
  events.addEventListener("open", () => {
    const wasLost = losing !== 0;
    clearTimeout(losing);
    losing = 0;
    if (wasLost) changes.value++;
    isConnected.value = true;
  });
  events.addEventListener("error", () => {
    losing ||= window.setTimeout(() => {
      isConnected.value = false;
      changes.value++;
    }, timeoutMs);
    if (events?.readyState === EventSource.CLOSED) setTimeout(connect, retryMs);
  });
}

export function subscribeToChanges(): void {
  connect();
  document.addEventListener("visibilitychange", () => {
    connect();
    if (!document.hidden) changes.value++;
  });
  setInterval(() => {
    if (document.hidden) backgroundTicks.value++;
    else changes.value++;
  }, refreshMs);
}
