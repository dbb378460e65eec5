import { partialText, wholeSeconds } from "../../maintenance/overview/partial-drills.ts";
import type { RestoreDrillEvent, RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { oldestTestedBackup, testedBackupText } from "../../maintenance/overview/tested-backups.ts";
import { type Clock, systemClock } from "../../system/clock.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { Chapters } from "./chapters.ts";
import { comparisonLines } from "./drill-comparison.ts";
import { printText, useColor } from "./print-text.ts";
import { remarkLines, type StreamNote } from "./restore-remarks.ts";

const progressEveryMs = 10_000;

/** Prints a restore drill while it runs: one line for each stream, then the notes and a summary. */
export class RestoreDrillPrinter {
  readonly #out: Chapters;
  readonly #clock: Clock;
  readonly #notes: StreamNote[] = [];
  #servers = 1;
  #streams = 0;
  #restored = 0;
  #lastProgress = 0;

  constructor(write: (text: string) => void = printText, clock = systemClock) {
    this.#out = new Chapters(write, useColor());
    this.#clock = clock;
  }

  take(event: RestoreDrillEvent): void {
    switch (event.kind) {
      case "planned":
        this.#streams = event.streams;
        this.#out.line(
          `Testing the restore of ${countText(event.streams, "stream")} (${countText(event.messages, "message")})`,
        );
        this.#out.line(`Temporary disk space: up to ${formatBytes(event.bytes)} in ${event.directory}`);
        if (event.rounds > 1)
          this.#out.line(`Not enough space for all streams at once. The drill will run in ${event.rounds} rounds.`);
        return;
      case "preparing":
        this.#out.line(event.text);
        return;
      case "started":
        this.#lastProgress = this.#clock.monotonic();
        this.#servers = event.servers ?? 1;
        this.#out.begin(
          `Restoring to ${this.#servers === 1 ? "a test server" : `${this.#servers} test servers`} on localhost ` +
            `(nats-server ${event.version})`,
        );
        return;
      case "restored":
        this.#restored += 1;
        this.#logProgress(this.#restoredText);
        return;
      case "read":
        this.#logProgress(`Verified ${countText(event.messages, "older message")} in ${event.stream}`);
        return;
      case "restarted":
        this.#out.line(`  ${this.#restoredText}`);
        this.#out.begin(
          this.#servers === 1 ? "Killing and restarting the server" : "Killing and restarting the servers",
        );
        this.#out.line(`  Restarted in ${formatSeconds(event.seconds)}`);
        return;
      case "compared":
        this.#out.begin("Comparing messages and consumers with the backup");
        for (const line of comparisonLines(event.comparison)) this.#out.line(line);
        this.#notes.push(...event.comparison.notes.map((text) => ({ stream: event.comparison.stream, text })));
        return;
    }
  }

  end(report: RestoreDrillReport): void {
    const { passed, isSkipped, streams, site, seconds } = report;
    if (isSkipped) {
      this.#out.line("Drill skipped: none of the selected streams belongs to this shard.");
      return;
    }
    const messages = streams.reduce((sum, stream) => sum + stream.messages, 0);
    const failed = streams.filter(({ differences }) => differences.length > 0).length;
    if (this.#notes.length > 0) this.#out.line(["", ...remarkLines("Note: ", this.#notes)].join("\n"));
    this.#list("Site restore errors", site?.differences);
    this.#list("Not tested by this drill", site?.unproven);
    this.#out.line("");
    const accounts = site?.accounts ? ` in ${countText(site.accounts, "account")}` : "";
    const what =
      failed > 0
        ? `${failed} of ${countText(streams.length, "stream")} could not be restored correctly`
        : "the site could not be fully restored";
    const partial = partialText(streams);
    const headline = passed
      ? `Drill passed: restored ${countText(streams.length, "stream")}${accounts} (${countText(messages, "message")}).`
      : `Drill failed: ${what}.`;
    this.#out.line(this.#out.bold(headline));
    if (partial) this.#out.line(`${partial}.`);
    const backup = oldestTestedBackup(report, new Date(this.#clock.now()));
    if (backup) this.#out.line(`Backup tested: ${testedBackupText(backup)}`);
    this.#out.line(
      `Restore time: ${formatSeconds(seconds.restore)} (total drill time: ${formatSeconds(seconds.total)})`,
    );
    const estimate = streams.reduce((sum, one) => sum + wholeSeconds(one) - one.restoreSeconds, seconds.restore);
    if (partial) this.#out.line(`Estimated time for a full restore: ${formatSeconds(estimate)}`);
  }

  get #restoredText(): string {
    return `Restored ${this.#restored} of ${countText(this.#streams, "stream")}`;
  }

  #logProgress(text: string): void {
    if (this.#clock.monotonic() - this.#lastProgress < progressEveryMs) return;
    this.#lastProgress = this.#clock.monotonic();
    this.#out.line(`  ${text}`);
  }

  #list(heading: string, texts: readonly string[] = []): void {
    if (texts.length > 0) this.#out.begin(heading);
    for (const text of texts) this.#out.line(`  - ${text}`);
  }
}
