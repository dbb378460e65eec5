import { partialText, wholeSeconds } from "../../maintenance/overview/partial-drills.ts";
import type { RestoreDrillEvent, RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { Chapters } from "./chapters.ts";
import { printText, useColor } from "./print-text.ts";

/** Prints a restore drill while it runs. */
export class RestoreDrillPrinter {
  readonly #out = new Chapters(printText, useColor());
  #servers = 1;

  take(event: RestoreDrillEvent): void {
    switch (event.kind) {
      case "planned":
        this.#out.line(`${countText(event.streams, "stream")} with ${countText(event.messages, "message")}`);
        this.#out.line(
          `This takes up to ${formatBytes(event.bytes)} in ${event.directory}, until the end of the drill.`,
        );
        if (event.rounds > 1)
          this.#out.line(
            `The streams do not fit together, so there are ${event.rounds} rounds, each with an empty server.`,
          );
        return;
      case "preparing":
        this.#out.line(event.text);
        return;
      case "started":
        this.#servers = event.servers ?? 1;
        this.#out.begin(
          `Restore into ${this.#servers === 1 ? "a nats-server" : `${this.#servers} nats-servers`} ${event.version} on loopback`,
        );
        return;
      case "restored":
        this.#out.line(
          `  ${event.stream.padEnd(10)}  ${countText(event.messages, "message")} in ${formatSeconds(event.seconds)}`,
        );
        return;
      case "read":
        this.#out.line(
          `  ${event.stream.padEnd(10)}  does not fit: ${countText(event.messages, "older message")} only read, in ${formatSeconds(event.seconds)}`,
        );
        return;
      case "restarted":
        this.#out.begin(
          this.#servers === 1 ? "Kill the server, and start it again" : "Kill the servers, and start them again",
        );
        this.#out.line(`  ${this.#servers === 1 ? "it" : "they"} had recovered after ${formatSeconds(event.seconds)}`);
        return;
      case "compared":
        this.#out.begin("Compare every message and every consumer with the backup");
        this.#out.comparison(event.comparison);
        return;
    }
  }

  end({ passed, streams, site, seconds }: RestoreDrillReport): void {
    const messages = streams.reduce((sum, stream) => sum + stream.messages, 0);
    const failed = streams.filter(({ differences }) => differences.length > 0).length;
    this.#list("What is wrong with the site", site?.differences);
    this.#list("What this drill has not proven", site?.unproven);
    this.#out.line("");
    const accounts = site?.accounts
      ? `${countText(site.accounts, "account")}, ${countText(streams.length, "stream")}, `
      : "";
    const what =
      failed > 0
        ? `${failed} of ${countText(streams.length, "stream")} did not come back as they were`
        : "part of the site would not come back";
    const partial = partialText(streams);
    const headline = passed
      ? `${partial ? "The restored messages" : "Everything"} came back: ${accounts}${countText(messages, "message")}.`
      : `THE DRILL FAILED: ${what}.`;
    this.#out.line(this.#out.bold(headline));
    if (partial) this.#out.line(`${partial}.`);
    this.#out.line(
      `The restore took ${formatSeconds(seconds.restore)}, the whole drill ${formatSeconds(seconds.total)}.`,
    );
    const estimate = streams.reduce((sum, one) => sum + wholeSeconds(one) - one.restoreSeconds, seconds.restore);
    if (partial) this.#out.line(`A restore of all messages takes an estimated ${formatSeconds(estimate)}.`);
  }

  #list(heading: string, texts: readonly string[] = []): void {
    if (texts.length > 0) this.#out.begin(heading);
    for (const text of texts) this.#out.line(`  - ${text}`);
  }
}
