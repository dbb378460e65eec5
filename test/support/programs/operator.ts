import type { StatusJson } from "../../../src/results/status-json.ts";
import { type RelightRun, summaryOf } from "../relight-process.ts";
import type { Transcript } from "../three-servers/transcript.ts";
import { type Handwork, handworkIn, recoveriesIn } from "./wording.ts";

/** More than this for one event is a dead end. */
const maxCommands = 8;

export interface Desk {
  readonly transcript: Transcript;
  /** Runs a command line in a shell. */
  paste(line: string): Promise<RelightRun>;
  readonly hands: Readonly<Record<Handwork, () => Promise<void>>>;
}

/** Looks with `backup`, `status` and `undo`, pastes the commands that Relight prints, and restarts only what it names. */
export class Operator {
  /** The commands that were to change something, and what they printed. */
  readonly typed = new Map<string, string>();
  readonly handwork: Handwork[] = [];
  readonly alarms: string[] = [];
  /** When the last backup before the event began. */
  backedUpAt = 0;
  /** When the operator first typed a command that changes something. */
  changedAt: number | undefined;
  readonly #desk: Desk;

  constructor(desk: Desk) {
    this.#desk = desk;
  }

  /** The last backup before an event. */
  async backUp(): Promise<void> {
    this.backedUpAt = Date.now();
    const { code } = await this.#type("relight backup");
    if (code !== 0) throw new Error(`the backup before the event ended with ${code}`);
  }

  /** Follows what Relight says after an event. */
  async recover(): Promise<void> {
    const { alarms, output } = await this.look();
    this.alarms.push(...alarms);
    await this.#follow(output);
    await this.#follow((await this.#type("relight undo")).stdout);
  }

  /** Makes a backup, and reads the status. */
  async look(): Promise<{ readonly alarms: readonly string[]; readonly output: string }> {
    const { code, stdout: output } = await this.#type("relight backup");
    const status = summaryOf(await this.#desk.paste("relight status --json")) as unknown as StatusJson;
    const alarms = status.alarms.map(({ text }) => text);
    this.#desk.transcript.note(`the status is "${status.state}"`, alarms.join("\n"));
    return { alarms: code === 0 || alarms.length > 0 ? alarms : [`relight backup ends with ${code}`], output };
  }

  /** Types a command once. If it fails, its output says what comes next. */
  async carryOut(command: string): Promise<void> {
    if (this.typed.has(command) || this.typed.size >= maxCommands) return;
    this.changedAt ??= Date.now();
    const { code, stdout } = await this.#type(/ --yes\b/.test(command) ? command : `${command} --yes`);
    this.typed.set(command, stdout);
    await this.#follow(stdout, code !== 0);
  }

  async #follow(text: string, hasCommands = true): Promise<void> {
    const { before, after } = handworkIn(text);
    const commands = hasCommands ? recoveriesIn(text).filter((command) => !this.typed.has(command)) : [];
    const known = this.handwork.length;
    for (const work of commands.length > 0 ? before : []) await this.#do(work);
    for (const command of commands) await this.carryOut(command);
    // A result may have asked for the same step already.
    for (const work of after) if (!this.handwork.includes(work, known)) await this.#do(work);
  }

  async #do(work: Handwork): Promise<void> {
    this.#desk.transcript.note(`the operator is told to ${work}`);
    this.handwork.push(work);
    await this.#desk.hands[work]();
  }

  async #type(command: string): Promise<RelightRun> {
    const { paste, transcript } = this.#desk;
    transcript.note(`$ ${command}`);
    const run = await paste(`exec 2>&1\n${command}`);
    transcript.tell(`exit code ${run.code}`, run.stdout);
    return run;
  }
}
