import { stepLabel } from "../../cluster/plan/step-label.ts";
import type { DrillEvent, DrillReport, DrillStep, LostReplica } from "../../drill/cluster/drill-report.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { countText, formatBytes, groupDigits, nameList } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { Chapters } from "./chapters.ts";
import { comparisonLines } from "./drill-comparison.ts";
import { remarkLines } from "./restore-remarks.ts";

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
      case "preparing":
        this.#out.line(event.text);
        return;
      case "started":
        this.#out.line(
          `Started a test cluster on localhost: ${event.servers.join(", ")} (nats-server ${event.version})`,
        );
        return;
      case "loaded":
        this.#out.begin("Creating test streams");
        this.#out.line(
          `  ${event.stream.padEnd(8)}  R${event.replicas}  ${groupDigits(event.messages).padStart(5)} messages, ` +
            `${countText(event.consumers, "consumer")}, on ${[...event.homes].sort().join(", ")}`,
        );
        return;
      case "spare":
        this.#out.line(`  Added spare server ${event.server}`);
        return;
      case "backed-up":
        this.#out.begin("Backing up");
        this.#out.line(
          `  Backed up and verified ${countText(event.streams, "stream")} (${formatBytes(event.bytes)}) in ` +
            `${formatSeconds(event.seconds)}`,
        );
        return;
      case "killed":
        this.#lost = event.lost;
        this.#out.begin(`Simulating the failure of ${event.server}`);
        this.#out.line(`  Killed ${event.server} and wiped its data`);
        for (const text of lossLines(event.lost)) this.#out.line(`  ${text}`);
        return;
      case "written":
        this.#written.push(event.stream);
        this.#messages += event.messages;
        return;
      case "missed":
        this.#out.line(
          `  Published ${countText(this.#messages, "more message")} to ${nameList(this.#written)} (not backed up)`,
        );
        this.#out.line(`  The cluster detected the failure of ${event.server} after ${formatSeconds(event.seconds)}`);
        return;
      case "restarted":
        this.#out.begin(`Restarting ${event.server} with an empty store`);
        this.#out.line(`  ${event.server} rejoined the cluster after ${formatSeconds(event.seconds)}`);
        for (const { stream, left } of this.#lost) {
          this.#out.line(
            `  ${stream} ${left === 0 ? "must be restored from its backup" : "is recovering from its other replicas"}`,
          );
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
        if (event.whole) this.#out.line("  All replicas are current and verified");
        else {
          this.#out.line(`  ${this.#out.bold("FAILED")} after ${formatSeconds(event.seconds)}. Unresolved problems:`);
          for (const text of event.left) this.#out.line(`    ${text}`);
        }
        return;
      case "compared":
        this.#out.begin("Verifying messages and consumers");
        for (const line of comparisonLines(event.comparison)) this.#out.line(line);
        return;
    }
  }

  end({ passed, seconds, directory, streams }: DrillReport): void {
    const total = formatSeconds(seconds.total);
    const notes = streams.flatMap(({ stream, notes }) => notes.map((text) => ({ stream, text })));
    if (notes.length > 0) this.#out.line(["", ...remarkLines("Note: ", notes)].join("\n"));
    this.#out.line("");
    if (passed) {
      const messages = streams.reduce((sum, stream) => sum + stream.messages, 0);
      this.#out.line(this.#out.bold(`Drill passed: verified ${countText(messages, "message")} with no data loss.`));
      this.#out.line(`Recovery time: ${formatSeconds(seconds.recovery)} (total drill time: ${total})`);
    } else this.#out.line(this.#out.bold(`Drill failed after ${total}: the cluster was not fully recovered.`));
    if (directory !== null) this.#out.line(`Drill files: ${directory}`);
    else if (!passed) this.#out.line(`Rerun with ${Flag.keep} to inspect the server data and logs.`);
  }

  #beginRecovery(command: string, waitMs: number): void {
    this.#out.begin(`Recovering with: ${command}`);
    this.#out.line(`  Probing the cluster twice, ${formatSeconds(waitMs / 1000)} apart`);
  }

  #step({ kind, id, why, state, seconds }: DrillStep): void {
    const reason = state === "done" ? (shortReasons[kind] ?? why) : why;
    this.#out.line(
      `  ${state === "done" ? "✓" : "✗"} ${stepLabel(id).padEnd(30)} ${formatSeconds(seconds).padStart(7)}  ${reason}`,
    );
  }
}

/** Short reasons for the usual steps; those in the plan are longer. */
const shortReasons: Readonly<Record<string, string>> = {
  "peer-remove": "replicas moved to the spare server",
  "delete-stub": "empty placeholder stream deleted",
  restore: "restored from backup and verified",
};

function lossLines(lost: readonly LostReplica[]): readonly string[] {
  const only = lost.filter(({ left }) => left === 0).map(({ stream }) => stream);
  const others = lost.filter(({ left }) => left > 0);
  return [
    ...only.map((stream) => `${stream} lost its only replica`),
    ...others.map(({ stream, left }) => `${stream} has ${countText(left, "replica")} left`),
  ];
}
