import { Counter, Gauge, Registry } from "@prometheus-io/client";
import { type JobName, jobNames } from "../job-context.ts";

/** The metrics that last as long as the process. A configuration reload does not reset them. */
export class ProcessMetrics {
  readonly registry = new Registry();
  readonly #jobs: Counter<"kind" | "result">;
  readonly #jobSeconds: Gauge<"kind">;
  readonly #addedBytes: Counter;
  readonly #reloadSuccessful: Gauge;
  readonly #reloadTime: Gauge;

  /** `builtVersion`: such as "1.2.0" or "1.2.0+5be10154". */
  constructor(builtVersion = "") {
    const registers = [this.registry];
    this.#jobs = new Counter({
      name: "relight_jobs_total",
      help: "Number of finished agent jobs by kind and result",
      registers,
      // Prometheus reserves the label "job".
      labelNames: ["kind", "result"],
    });
    // `increase()` misses the first increment of a series that does not start at 0.
    for (const kind of jobNames) for (const result of ["ok", "failed"]) this.#jobs.inc({ kind, result }, 0);
    this.#jobSeconds = new Gauge({
      name: "relight_job_seconds",
      help: "Duration of the last job of each kind",
      registers,
      labelNames: ["kind"],
    });
    this.#addedBytes = new Counter({
      name: "relight_backup_added_bytes_total",
      help: "Bytes added to the repository by snapshots, excluding continuous backup",
      registers,
    });
    this.#reloadSuccessful = new Gauge({
      name: "relight_config_last_reload_successful",
      help: "1 if the last configuration reload succeeded",
      registers,
    });
    this.#reloadSuccessful.set(1);
    this.#reloadTime = new Gauge({
      name: "relight_config_last_reload_success_timestamp_seconds",
      help: "Time of the last successful configuration load",
      registers,
    });
    const [version = "", revision = ""] = builtVersion.split("+");
    new Gauge({
      name: "relight_build_info",
      help: "Relight version and commit",
      registers,
      labelNames: ["version", "revision"],
    }).set({ version, revision }, 1);
  }

  recordJob(kind: JobName, seconds: number, ok: boolean): void {
    this.#jobs.inc({ kind, result: ok ? "ok" : "failed" });
    this.#jobSeconds.set({ kind }, seconds);
  }

  recordAddedBytes(bytes: number): void {
    this.#addedBytes.inc(bytes);
  }

  recordReloadSuccess(timeMs: number): void {
    this.#reloadSuccessful.set(1);
    this.#reloadTime.set(timeMs / 1_000);
  }

  recordReloadFailure(): void {
    this.#reloadSuccessful.set(0);
  }
}
