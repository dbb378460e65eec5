import type { DrillEvent, DrillReport, DrillStep, LostReplica } from "../../drill/cluster/drill-report.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { countText, formatBytes, groupDigits, nameList } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { Chapters } from "./chapters.ts";

/** Prints a drill while it runs. */
export class DrillPrinter {
  readonly #out: Chapters;
  /** Streams that got messages while a server was dead. */
  #written: string[] = [];
  #messages = 0;
  #lost: readonly LostReplica[] = [];

  constructor(write: (text: string) => void, color: boolean) {
    this.#out = new Chapters(write, color);
  }

  take(event: DrillEvent): void {
    switch (event.kind) {
      case "started":
        this.#out.line(
          `A cluster of ${event.servers.length} nats-servers ${event.version} on loopback: ${event.servers.join(", ")}`,
        );
        return;
      case "loaded":
        this.#out.begin("Load it");
        this.#out.line(
          `  ${event.stream.padEnd(8)}  R${event.replicas}  ${groupDigits(event.messages).padStart(5)} messages, ` +
            `${countText(event.consumers, "consumer")}, on ${[...event.homes].sort().join(", ")}`,
        );
        return;
      case "spare":
        this.#out.line(`  ${event.server} joins as a spare`);
        return;
      case "backed-up":
        this.#out.begin("Back it up");
        this.#out.line(
          `  ${countText(event.streams, "stream")}, ${formatBytes(event.bytes)}, read back and proven, in ${formatSeconds(event.seconds)}`,
        );
        return;
      case "killed":
        this.#lost = event.lost;
        this.#out.begin(`Lose ${event.server}`);
        this.#out.line(`  ${event.server} is killed, and its disk is gone`);
        for (const text of lossLines(event.lost)) this.#out.line(`  ${text}`);
        return;
      case "written":
        this.#written.push(event.stream);
        this.#messages += event.messages;
        return;
      case "missed":
        this.#out.line(
          `  ${countText(this.#messages, "more message")}, which no backup has, are published to ${nameList(this.#written)}`,
        );
        this.#out.line(`  the cluster notices after ${formatSeconds(event.seconds)} that ${event.server} is down`);
        return;
      case "restarted":
        this.#out.begin(`Start ${event.server} again, empty and under the same name`);
        this.#out.line(`  ${event.server} is a healthy member again after ${formatSeconds(event.seconds)}`);
        for (const { stream, left } of this.#lost) {
          this.#out.line(`  ${stream} ${left === 0 ? "needs its backup" : "is copied from its other replicas"}`);
        }
        this.#beginRecovery(shellCommand`relight cluster apply --if-exists merge`, event.waitMs);
        return;
      case "declared-gone":
        this.#beginRecovery(shellCommand`relight cluster apply --gone ${event.server}`, event.waitMs);
        return;
      case "step":
        this.#step(event.step);
        return;
      case "recovered":
        if (event.whole) this.#out.line("  all replicas are current and verified");
        else {
          this.#out.line(`  ${this.#out.bold("FAILED")} after ${formatSeconds(event.seconds)}. This is left:`);
          for (const text of event.left) this.#out.line(`    ${text}`);
        }
        return;
      case "compared":
        this.#out.begin("Compare every message and every consumer");
        this.#out.comparison(event.comparison);
        return;
    }
  }

  end({ passed, seconds, directory, streams }: DrillReport): void {
    const total = formatSeconds(seconds.total);
    this.#out.line("");
    if (passed) {
      const messages = streams.reduce((sum, stream) => sum + stream.messages, 0);
      this.#out.line(this.#out.bold(`Nothing was lost: ${countText(messages, "message")}.`));
      this.#out.line(`Recovery took ${formatSeconds(seconds.recovery)}, the whole drill ${total}.`);
    } else this.#out.line(this.#out.bold(`THE DRILL FAILED, after ${total}: not everything came back as it was.`));
    if (directory !== null) this.#out.line(`Kept: ${directory}`);
    else if (!passed) this.#out.line(`Run it with ${Flag.keep} to look at the servers' stores and logs.`);
  }

  #beginRecovery(command: string, waitMs: number): void {
    this.#out.begin(`Recover with: ${command}`);
    this.#out.line(`  Relight looks at the cluster twice, ${formatSeconds(waitMs / 1000)} apart`);
  }

  #step({ kind, id, why, state, seconds }: DrillStep): void {
    const subject = id.slice(kind.length + 1);
    const reason = state === "done" ? (shortReasons[kind] ?? why) : why;
    this.#out.line(
      `  ${state === "done" ? "✓" : "✗"} ${`${kind} ${subject}`.padEnd(26)} ${formatSeconds(seconds).padStart(7)}  ${reason}`,
    );
  }
}

/** Short reasons for the usual steps; those in the plan are longer. */
const shortReasons: Readonly<Record<string, string>> = {
  "peer-remove": "the spare takes its replicas",
  "delete-stub": "the cluster had created it again, empty",
  restore: "restored from the backup and read back",
};

function lossLines(lost: readonly LostReplica[]): readonly string[] {
  const only = lost.filter(({ left }) => left === 0).map(({ stream }) => stream);
  const others = lost.filter(({ left }) => left > 0);
  return [
    ...only.map((stream) => `${stream} had its only replica there`),
    ...others.map(({ stream, left }) => `${stream} has ${countText(left, "replica")} left`),
  ];
}
