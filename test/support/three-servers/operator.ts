import { setTimeout as sleep } from "node:timers/promises";
import type { Facts } from "./failures.ts";
import { Hands } from "./hands.ts";
import { type Installation, leaderOf } from "./installation.ts";
import {
  asksForConfirmation,
  asksForOneAtATime,
  type Condition,
  givesAdvice,
  type Instruction,
  instructionsIn,
} from "./wording.ts";

/** More than this for one failure is a dead end. */
const maxCommands = 12;
/** A person does not type the same command again at once. */
const pauseMs = 15_000;

/** Types only the commands that Relight gives, and does by hand only what Relight says. */
export class Operator {
  readonly commands: string[] = [];
  readonly #installation: Installation;
  readonly #facts: Facts;
  readonly #hands: Hands;

  constructor(installation: Installation, facts: Facts) {
    this.#installation = installation;
    this.#facts = facts;
    this.#hands = new Hands(installation, facts);
  }

  get hasGivenUp(): boolean {
    return this.commands.length >= maxCommands;
  }

  /** Follows the instructions of a text in their order. When a command fails, its output takes the place of the rest. */
  async follow(text: string): Promise<void> {
    const instructions = instructionsIn(text);
    let servers: readonly string[] = [];
    let advice: string | undefined;
    for (const instruction of instructions) {
      // "It" is the server of an earlier sentence.
      if (instruction.handwork.length > 0 && instruction.servers.length > 0) servers = instruction.servers;
      if (!this.#applies(instruction.condition) || this.hasGivenUp) continue;
      const order = { servers, script: instruction.script, isOneAtATime: asksForOneAtATime(text) };
      for (const work of instruction.handwork) await this.#hands.do(work, order);
      if (instruction.command === undefined) continue;
      const { code, output } = await this.#typeUntilDone(instruction.command, instruction);
      if (code !== 0) return await this.follow(output);
      advice = givesAdvice(instruction.command) ? output : undefined;
    }
    if (advice !== undefined) await this.follow(advice);
  }

  #applies(condition: Condition | undefined): boolean {
    const { isNameLost = false } = this.#facts;
    const holds: Record<Condition, boolean> = {
      "the name is lost": isNameLost,
      "the name is kept": !isNameLost,
      "a store was emptied": this.#hands.hasEmptiedStore,
      never: false,
    };
    return condition === undefined || holds[condition];
  }

  async #typeUntilDone(command: string, { until, servers }: Instruction): Promise<Typed> {
    for (;;) {
      const typed = await this.#type(command);
      if (until === undefined || this.hasGivenUp) return typed;
      const isDone =
        until === "it succeeds"
          ? typed.code === 0
          : typed.code !== 0 || servers.includes(await leaderOf(this.#installation.nc, "ORDERS"));
      if (isDone) return typed;
    }
  }

  async #type(command: string): Promise<Typed> {
    const { paste, transcript } = this.#installation;
    if (this.commands.includes(command)) await sleep(pauseMs);
    this.commands.push(command);
    transcript.note(`$ ${command}`);
    const { code, stdout: output } = await paste(command);
    transcript.tell(`exit code ${code}`, output);
    return asksForConfirmation(output) && !this.hasGivenUp ? await this.#type(`${command} --yes`) : { code, output };
  }
}

interface Typed {
  readonly code: number | null;
  readonly output: string;
}
