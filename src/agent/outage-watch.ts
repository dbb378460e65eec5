import { ignoring } from "../errors.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import { type Outage, recordedOutage } from "../maintenance/overview/outage.ts";
import { spanText } from "../time/duration.ts";
import type { JobContext } from "./job-context.ts";
import type { Jobs } from "./jobs.ts";
import type { ProbeResult, ServerProbe } from "./server-probe.ts";

const probeEveryMs = 2_000;
/** A single failed probe is no outage: a load balancer may have sent it to a server that is restarting. */
const silentForMs = 3_000;
/** Each refused login is an error in the server's log. */
const refusedPauseMs = 60_000;
/** A cluster accepts connections before it has elected its leaders, so the first backups may fail. */
const retryPausesMs = [4_000, 8_000, 16_000, 32_000];

type WatchContext = Pick<JobContext, "repository" | "view" | "report" | "clock">;

interface OutageWatchOptions extends Pick<Jobs, "record">, Pick<ServerProbe, "probe"> {
  /** Of several shards, only the one that works for the whole repository records outages. */
  readonly isLeading: () => boolean;
}

/** Records in the repository when no server answers, and asks for a backup when one is back. It raises no alarm. */
export class OutageWatch {
  readonly #context: WatchContext;
  readonly #options: OutageWatchOptions;
  /** When the first of the probes began that have failed in a row, by `clock.monotonic()`. */
  #silentSince: number | undefined;
  #outage: Outage | undefined;
  /** Undefined before the first answer. */
  #standaloneIds: readonly string[] | undefined;
  /** The backup that is owed since a server came back. */
  #catchUp: { readonly dueAt: number; readonly failures: number } | undefined;

  constructor(context: WatchContext, options: OutageWatchOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Ends with the signal. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    await clock.sleep(probeEveryMs, signal);
    while (!signal.aborted) {
      const began = clock.monotonic();
      const result = await this.#options.probe(signal);
      if (signal.aborted) break;
      if (result.kind === "silent") this.#noteSilence(result, began);
      else this.#noteAnswer(result);
      // The scheduler meets a lost lease or a new key itself.
      await this.#options.record("connection state", () => this.#write()).catch(ignoring());
      await clock.sleep(result.kind === "refused" ? refusedPauseMs : probeEveryMs, signal);
    }
  }

  /** If a backup should begin now, returns the function to call when it has ended. */
  dueBackup(): ((ok: boolean) => void) | undefined {
    const { clock } = this.#context;
    const catchUp = this.#catchUp;
    if (catchUp === undefined || clock.monotonic() < catchUp.dueAt) return undefined;
    return (ok) => {
      // The servers have gone or come back again since this backup began.
      if (this.#catchUp !== catchUp) return;
      const pauseMs = ok ? undefined : retryPausesMs[catchUp.failures];
      this.#catchUp = pauseMs ? { dueAt: clock.monotonic() + pauseMs, failures: catchUp.failures + 1 } : undefined;
    };
  }

  #noteSilence({ error }: Extract<ProbeResult, { kind: "silent" }>, began: number): void {
    const { clock, view, report } = this.#context;
    this.#silentSince ??= began;
    this.#catchUp = undefined;
    const silentMs = clock.monotonic() - this.#silentSince;
    if (this.#outage || silentMs < silentForMs) return;
    this.#outage = { since: new Date(view.now.getTime() - silentMs).toISOString(), cause: error.message };
    report("trouble", `NATS is unreachable: ${error.message}`, "The agent will back up as soon as a server responds.");
  }

  #noteAnswer(result: Exclude<ProbeResult, { kind: "silent" }>): void {
    const { clock, view, report } = this.#context;
    const knownIds = this.#standaloneIds ?? [];
    const ids = result.kind === "answered" ? result.standaloneIds : knownIds;
    // A server can restart, and lose its disk, between two probes.
    const hasRestarted = knownIds.length > 0 && ids.some((id) => !knownIds.includes(id));
    const isInherited = this.#standaloneIds === undefined && recordedOutage(view.facts, view.now) !== undefined;
    if (hasRestarted || isInherited || this.#silentSince !== undefined)
      this.#catchUp = { dueAt: clock.monotonic(), failures: 0 };
    if (this.#outage) {
      const span = spanText(view.now.getTime() - Date.parse(this.#outage.since), { inWords: true });
      report("settings", `NATS is reachable again after ${span}`);
    }
    this.#standaloneIds = ids;
    this.#silentSince = undefined;
    this.#outage = undefined;
  }

  /** It compares with the repository, so it also ends an outage that an earlier agent has recorded. */
  async #write(): Promise<void> {
    const { repository, view } = this.#context;
    const isUndecided = this.#silentSince !== undefined && this.#outage === undefined;
    if (isUndecided || !this.#options.isLeading() || !view.isRead || view.trouble) return;
    if (Boolean(recordedOutage(view.facts, view.now)) === Boolean(this.#outage)) return;
    await reportOf(repository, "outage", { outage: this.#outage });
    await view.refresh({ force: true });
  }
}
