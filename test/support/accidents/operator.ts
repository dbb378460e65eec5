import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AgentProcess } from "../agent-process.ts";
import { type RelightRun, runRelight, startRelight } from "../relight-process.ts";
import { type KillPoint, runUntil } from "./run-until.ts";

/** An undo that takes longer hangs. */
const commandMs = 150_000;

/** Publishers go on while the question is open. */
const answeringLate = {
  NODE_OPTIONS: `--require=${JSON.stringify(fileURLToPath(new URL("answer-late.mjs", import.meta.url)))}`,
};

/** Runs the commands of a round, each as on another host, and notes what they say. */
export class Operator {
  readonly story: string[] = [];
  /** What commands have called wrong, with the exit code 3. */
  faults = "";
  /** The last append has stopped, because publishers had taken the room. */
  hadNoRoom = false;
  readonly #directory: string;
  readonly #account: string;
  readonly #port: number;
  readonly #repository: string;
  /** The last plan of each run of a merge. */
  readonly #plans: {
    readonly returning: { readonly messages: number };
    readonly removedAgain: readonly { readonly displaced?: number }[];
    readonly consumers: readonly { readonly name: string; readonly twice: number }[];
  }[] = [];
  readonly #began = Date.now();
  #homes = 0;

  constructor(directory: string, account: string, port: number) {
    this.#directory = directory;
    this.#account = account;
    this.#port = port;
    this.#repository = join(directory, "repository");
  }

  async init(): Promise<void> {
    const words = ["init", "--no-encryption", "--repository", this.#repository];
    this.#check(["init"], await runRelight(await this.#home(), words), [0]);
  }

  /** Throws unless it ends with one of these exit codes. */
  async backUp(codes: readonly number[] = [0]): Promise<void> {
    this.#check(["backup"], await runRelight(await this.#home(), ["backup", ...this.#flags]), codes);
  }

  async startAgent(): Promise<AgentProcess> {
    const home = await this.#home();
    return new AgentProcess(home, join(home, "relight.yaml"), [
      `server: ${this.#urlOf(this.#port)}`,
      `repository: ${this.#repository}`,
      ...["listen: 0", "rpo: 10s", "drill: {every: never}"],
    ]);
  }

  /** Returns whether the undo restored a stream. Throws on an unexpected exit code. */
  async undo(words: readonly string[]): Promise<boolean> {
    const all = [...words, "--json", ...this.#flags];
    const { child, ended } = startRelight(await this.#home(), all, undefined, answeringLate);
    const limit = setTimeout(() => child.kill("SIGKILL"), commandMs);
    const run = await ended.finally(() => clearTimeout(limit));
    if (run.signal) throw new Error(`${words[0]} did not end; it had said: ${run.stderr} ${run.stdout.slice(-2_000)}`);
    this.#notePlan(run);
    this.#checkUndo(words, run);
    return run.stdout.includes('"status":"restored"');
  }

  /** Returns whether it was killed. Throws if it fails before that. */
  async undoUntil(words: readonly string[], point: KillPoint): Promise<boolean> {
    const all = [...words, "--yes", "--json", "--repository", this.#repository];
    const command = { home: await this.#home(), words: all, port: this.#port };
    const run = await runUntil(point, command, (port) => this.#urlOf(port));
    this.#notePlan(run);
    if (run.killedAt === undefined) this.#checkUndo(words, run);
    else this.story.push(`${words.join(" ")}: killed ${point.isSent ? "after" : "before"} ${run.killedAt}`);
    return run.killedAt !== undefined;
  }

  /** If older messages take the room of lost ones, the loss stays open until the limit is raised or it is released. */
  async releaseDisplaced(stream: string): Promise<void> {
    if (!this.#plans.at(-1)?.removedAgain.some(({ displaced }) => displaced)) return;
    const words = ["release", stream, "--repository", this.#repository];
    this.#check(["release"], await runRelight(await this.#home(), words), [0]);
  }

  /** Whether a run has planned to bring messages back. */
  get hasPlanned(): boolean {
    return this.#plans.some(({ returning }) => returning.messages > 0);
  }

  /** The notes that a controller has created a consumer before the restore did, so that its repeats are not counted. */
  get overtaken(): readonly string[] {
    return this.story.filter((line) => line.includes("a client or a leader election reset"));
  }

  /** How many messages a consumer may get twice, as the commands said. */
  twice(consumer: string): number {
    if (this.overtaken.some((note) => note.includes(consumer))) return Number.POSITIVE_INFINITY;
    const said = this.#plans.flatMap(({ consumers }) => consumers).filter(({ name }) => name === consumer);
    return said.reduce((sum, { twice }) => sum + twice, 0);
  }

  /** Whether a run that followed a kill has said that an election has reset the consumer, or may have. */
  mayBeReset(consumer: string): boolean {
    const said = /cannot determine whether consumer.* repeated or skipped messages|lost its position/;
    return this.story.some((line) => said.test(line) && line.includes(consumer));
  }

  #notePlan({ stdout, stderr }: RelightRun): void {
    if (stderr) this.story.push(`  stderr: ${stderr.trim()}`);
    let last: unknown;
    const notes = new Set<string>();
    const note = (key: string, value: unknown): unknown => {
      if (key === "merge") last = value;
      if (key === "notes" && Array.isArray(value)) for (const text of value) notes.add(`  note: ${text}`);
      return value;
    };
    for (const line of stdout.split("\n").slice(0, -1)) JSON.parse(line, note);
    this.story.push(...notes);
    if (!last) return;
    this.#plans.push(last as never);
    this.story.push(`  plan: ${JSON.stringify(last)}`);
  }

  #checkUndo(words: readonly string[], run: RelightRun): void {
    const [faults] = /"faults":\[\{.*?\}\]/.exec(run.stdout) ?? [];
    this.hadNoRoom = run.stdout.includes('"code":"NO_ROOM_LEFT"');
    // Once a run has planned to restore messages, the operator must not be asked for a time any more.
    const asksForTime = run.stdout.includes('"unproven":{') && !this.hasPlanned;
    this.#check(words, run, [faults || this.hadNoRoom || asksForTime ? 3 : 0]);
    if (faults) this.story.push(`  ${faults}`);
    this.faults += faults ?? (this.hadNoRoom ? errorsIn(run.stdout).split('"hint"')[0] : "");
  }

  #check(words: readonly string[], { code, stdout, stderr }: RelightRun, codes: readonly number[]): void {
    this.story.push(`${words.join(" ")}: exit code ${code} at ${((Date.now() - this.#began) / 1000).toFixed(0)} s`);
    if (!codes.includes(code ?? -1)) throw new Error(`${words[0]} failed: ${stderr.trim()} ${errorsIn(stdout)}`);
  }

  get #flags(): readonly string[] {
    return ["--repository", this.#repository, "--server", this.#urlOf(this.#port)];
  }

  #urlOf(port: number): string {
    return `nats://${this.#account}:${this.#account}@127.0.0.1:${port}`;
  }

  async #home(): Promise<string> {
    const home = join(this.#directory, `home-${++this.#homes}`);
    await mkdir(home, { recursive: true });
    return home;
  }
}

const errorsIn = (stdout: string): string => /"error":.*/.exec(stdout)?.[0] ?? stdout.slice(-1_000);
