import assert from "node:assert/strict";
import { type RelightProcess, type RelightRun, runRelight, startRelight } from "../relight-process.ts";
import type { Stage } from "./stage.ts";

export interface HostChoices {
  /** The `bin/relight.js` of another version. */
  readonly program?: string | undefined;
  readonly variables?: Readonly<Record<string, string>> | undefined;
}

/** A machine on which commands run. Its home directory has the state directory, and is on the stage. */
export class StageHost {
  readonly #stage: Stage;
  readonly #home: string;
  readonly #choices: HostChoices;

  constructor(stage: Stage, name: string, choices: HostChoices = {}) {
    this.#stage = stage;
    this.#home = stage.path("hosts", name);
    this.#choices = choices;
  }

  /** Starts a command in a process of its own. `{stage}` stands for the stage's directory. */
  start(command: string, url = this.#stage.url): RelightProcess {
    return startRelight(this.#home, this.#words(command, url), this.#choices.program, this.#choices.variables);
  }

  run(command: string): Promise<RelightRun> {
    const { program, variables } = this.#choices;
    if (program || variables) return this.start(command).ended;
    return runRelight(this.#home, this.#words(command, this.#stage.url));
  }

  /** Throws unless the command ends with 0. */
  async succeed(command: string): Promise<RelightRun> {
    const run = await this.run(command);
    assert.ok(run.code === 0, `${command} ended with ${run.code ?? run.signal}:\n${run.stdout}${run.stderr}`);
    return run;
  }

  #words(command: string, url: string): readonly string[] {
    const words = command.split(" ").map((word) => word.replace("{stage}", this.#stage.directory));
    return ["init", "verify", "snapshots"].includes(words[0] ?? "") ? words : [...words, "--server", url];
  }
}
