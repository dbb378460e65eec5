import { formatSeconds } from "../../duration.ts";
import type { RestoreDrillEvent, RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { countText, formatBytes } from "../../text.ts";
import { Chapters } from "./chapters.ts";
import { printText, useColor } from "./print-text.ts";

/** Prints a restore drill while it runs. */
export class RestoreDrillPrinter {
  readonly #out = new Chapters(printText, useColor());

  take(event: RestoreDrillEvent): void {
    switch (event.kind) {
      case "planned":
        this.#out.line(`${countText(event.streams, "stream")} with ${countText(event.messages, "message")}`);
        this.#out.line(
          `This takes up to ${formatBytes(event.bytes)} in ${event.directory}, until the end of the drill.`,
        );
        return;
      case "preparing":
        this.#out.line(event.text);
        return;
      case "started":
        this.#out.begin(`Restore into a nats-server ${event.version} on loopback`);
        return;
      case "restored":
        this.#out.line(
          `  ${event.stream.padEnd(10)}  ${countText(event.messages, "message")} in ${formatSeconds(event.seconds)}`,
        );
        return;
      case "restarted":
        this.#out.begin("Kill the server, and start it again");
        this.#out.line(`  it had recovered after ${formatSeconds(event.seconds)}`);
        return;
      case "compared":
        this.#out.begin("Compare every message and every consumer with the backup");
        this.#out.comparison(event.comparison);
        return;
    }
  }

  end({ passed, streams, seconds }: RestoreDrillReport): void {
    const messages = streams.reduce((sum, stream) => sum + stream.messages, 0);
    const failed = streams.filter(({ differences }) => differences.length > 0).length;
    this.#out.line("");
    const headline = passed
      ? `Everything came back: ${countText(messages, "message")}.`
      : `THE DRILL FAILED: ${failed} of ${countText(streams.length, "stream")} did not come back as they were.`;
    this.#out.line(this.#out.bold(headline));
    this.#out.line(
      `The restore took ${formatSeconds(seconds.restore)}, the whole drill ${formatSeconds(seconds.total)}.`,
    );
  }
}
