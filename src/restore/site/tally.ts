import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { Compared } from "./compare-site.ts";
import type { StepContext, StreamOutcome } from "./run-step.ts";
import { isSent, type PlannedStream, type SitePlan } from "./site-plan.ts";
import type { RestoreSiteOptions, SiteStreamResult } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

/** Collects the results of all steps, and reports them and the progress of the whole site. */
export class Tally implements StepContext {
  readonly results = new Map<string, SiteStreamResult>();
  /** The streams that the site should have now. */
  readonly compared: Compared[] = [];
  readonly #options: RestoreSiteOptions;
  readonly #planned: ReadonlyMap<string, PlannedStream>;
  /** The bytes that were sent of each stream that is under way. */
  readonly #sent = new Map<string, number>();
  readonly #progress;

  constructor(plan: SitePlan, options: RestoreSiteOptions) {
    const sent = plan.streams.filter(isSent);
    this.#options = options;
    this.#planned = new Map(plan.streams.map((one) => [one.key, one]));
    const totalBytes = sent.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#progress = { streams: 0, totalStreams: sent.length, bytes: 0, totalBytes };
  }

  readonly outcomeOf = ({ key }: SiteStream): StreamOutcome | undefined => this.results.get(key);

  readonly settle = (one: SiteStream, outcome: StreamOutcome): void => {
    const { key, account, stream, name } = one;
    const { detail, ...kept } = outcome;
    this.results.set(key, { key, account, stream, name, ...kept });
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
    this.#options.onResult?.({ key, account, stream, name, ...outcome });
    const planned = this.#planned.get(key) as PlannedStream;
    if (!isSent(planned)) return;
    this.#progress.streams++;
    this.#advance(planned, 1);
    this.#sent.delete(key);
  };

  readonly onEvent = ({ key }: SiteStream, event: StreamRestoreEvent): void => {
    const planned = this.#planned.get(key) as PlannedStream;
    this.#options.onEvent?.(event, planned);
    if (event.kind === "sending" && isSent(planned))
      this.#advance(planned, event.bytes / Math.max(1, event.totalBytes));
  };

  #advance({ key, bytes }: PlannedStream, part: number): void {
    const before = this.#sent.get(key) ?? 0;
    const now = Math.max(before, Math.round(bytes * Math.min(1, part)));
    this.#sent.set(key, now);
    this.#progress.bytes += now - before;
    this.#options.onProgress?.({ ...this.#progress });
  }
}
