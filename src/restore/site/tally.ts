import { JobMeter } from "../job/job-meter.ts";
import type { LossReport } from "../plan/loss-report.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { Compared } from "./compare-site.ts";
import type { StepContext, StreamOutcome } from "./run-step.ts";
import { isSent, type PlannedStream, type SitePlan } from "./site-plan.ts";
import type { RestoreSiteOptions, SiteStreamResult } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

/** Collects the results of all steps, and reports them and the progress of the whole site. */
export class Tally implements StepContext {
  readonly results = new Map<string, SiteStreamResult>();
  /** By key, for the streams whose backups were sent. */
  readonly reports = new Map<string, LossReport>();
  /** The streams that the site should have now. */
  readonly compared: Compared[] = [];
  readonly #options: RestoreSiteOptions;
  readonly #planned: ReadonlyMap<string, PlannedStream>;
  readonly #meter: JobMeter;

  constructor(plan: SitePlan, options: RestoreSiteOptions) {
    const sizes = plan.streams.filter(isSent).map(({ key, bytes }) => [key, bytes] as const);
    this.#options = options;
    this.#planned = new Map(plan.streams.map((one) => [one.key, one]));
    this.#meter = new JobMeter(sizes, options.onProgress);
  }

  readonly outcomeOf = ({ key }: SiteStream): StreamOutcome | undefined => this.results.get(key);

  readonly settle = (one: SiteStream, outcome: StreamOutcome): void => {
    const { key, account, stream, name } = one;
    const { detail, ...kept } = outcome;
    const { target, source } = detail?.plan ?? this.#planned.get(key) ?? {};
    const named = { key, account, stream, name, target, source };
    this.results.set(key, { ...named, ...kept });
    if (outcome.status === "restored" || outcome.status === "back") {
      const isMerged =
        Boolean(detail?.plan?.keys) ||
        (detail?.plan?.merge?.found ?? "missing") !== "missing" ||
        this.#planned.get(key)?.action === "merge" ||
        one.states.length > 1;
      this.compared.push({
        stream: one,
        isMerged,
        created: detail?.status === "restored" ? detail.done.info.created : undefined,
      });
    }
    this.#options.onResult?.({ ...named, ...outcome });
    this.#meter.finish(key);
  };

  readonly report = ({ key }: SiteStream, lossReport: LossReport): void => void this.reports.set(key, lossReport);

  readonly onEvent = ({ key }: SiteStream, event: StreamRestoreEvent): void => {
    this.#options.onEvent?.(event, this.#planned.get(key) as PlannedStream);
    this.#meter.see(key, event);
  };
}
