import type { Words } from "./apply-flags.ts";
import { type Act, idOf, type Loss, type Round, type Run } from "./round.ts";

/** Records the events of a round, one a line. */
export class Teller {
  readonly story: string[] = [];
  readonly #round: Round;

  constructor(round: Round) {
    this.#round = round;
    this.tell(`${round.servers.length} servers`);
    for (const stream of round.streams) this.tell(`${idOf(stream)} on ${stream.homes.join(", ")}`);
  }

  tell(line: string): void {
    this.story.push(line);
  }

  act(act: Act): void {
    if (act.kind === "look") this.tell("Relight looks");
    else if (act.kind === "back-up") this.tell(`a backup${act.layout === "nats" ? " as the nats CLI writes it" : ""}`);
    else {
      const name = idOf(this.#round.streams[act.stream] ?? { account: "?", name: "?" });
      if (act.kind === "publish") this.tell(`${act.messages} messages to ${name}`);
      else if (act.kind === "work")
        this.tell(`${act.messages} messages of ${name} taken, all but the last acknowledged`);
      else this.tell(act.kind === "purge" ? `${name} is purged` : `a new consumer of ${name}`);
    }
  }

  loss({ server, how, disk, returns }: Loss): void {
    this.tell(`${server} is ${how}, its disk ${disk}; it ${returns ? "returns" : "does not return"}`);
  }

  /** Describes a run before it ends. */
  run({ mistake, release, cut }: Run): string {
    const parts = [
      ...(mistake === null ? [] : [`with a mistake (${mistake})`]),
      ...(release.length === 0 ? [] : [`releasing ${release.join(", ")}`]),
      ...(cut === null ? [] : [`cut off by ${cut.signal} ${cut.ms} ms after line ${cut.lines}`]),
    ];
    return ["apply", parts.join(", ")].join(" ").trimEnd();
  }

  again({ release = [], restore = [], accept = [] }: Words): string {
    const parts = [
      ...(release.length === 0 ? [] : [`releasing ${release.join(", ")}`]),
      ...(restore.length === 0 ? [] : [`restoring ${restore.join(", ")}`]),
      ...(accept.length === 0 ? [] : [`accepting ${accept.join(", ")}`]),
    ];
    return ["apply again", ...parts].join(", ");
  }
}
