import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type RelightRun, runRelight, runRelightOf, startRelight, summaryOf } from "../../relight-process.ts";
import { patiently } from "../patiently.ts";
import { listStreams, type Pipeline } from "./plan-pipeline.ts";
import type { StatedPlan } from "./stated-bound.ts";

export interface OperatorOptions {
  /** It need not exist. */
  readonly directory: string;
  readonly sourceUrl: string;
  readonly targetUrl: string;
  /** The directory of another checkout of Relight that has been built. Default: this one. */
  readonly build?: string | undefined;
}

/** Runs Relight's command line for one pipeline. Each method throws if its command fails. */
export class PipelineOperator {
  readonly #pipeline: Pipeline;
  readonly #options: OperatorOptions;

  constructor(pipeline: Pipeline, options: OperatorOptions) {
    this.#pipeline = pipeline;
    this.#options = options;
  }

  async init(): Promise<void> {
    const { directory, sourceUrl, targetUrl } = this.#options;
    await mkdir(directory, { recursive: true });
    for (const account of this.#pipeline.accounts) {
      const login = { user: account, password: account };
      await writeFile(this.#context("source", account), JSON.stringify({ url: sourceUrl, ...login }));
      await writeFile(this.#context("target", account), JSON.stringify({ url: targetUrl, ...login }));
    }
    await this.#run(["init", "--no-encryption"]);
  }

  /** Returns the snapshot's ID. */
  async backUp(): Promise<string> {
    return summaryOf(await this.#run(this.#backupCommand())).snapshot as string;
  }

  /** Starts a follower, runs `meanwhile` once it follows all streams, and then kills it as a disaster would. */
  async follow<Result>(meanwhile: () => Promise<Result>): Promise<Result> {
    const { directory, build } = this.#options;
    const args = this.#withCommonFlags([...this.#backupCommand(), "--follow"]);
    const { child, ended } = startRelight(directory, args, build && join(build, "bin", "relight.js"));
    let output = "";
    child.stdout?.on("data", (text: string) => {
      output += text;
    });
    try {
      await patiently(async () => {
        const followed = output.split("\n").filter((line) => line.includes('"type":"following"')).length;
        const isStarting = child.exitCode === null && followed < listStreams(this.#pipeline).length;
        if (isStarting) throw new Error(`the follower has reported only ${followed} streams: ${output}`);
      });
      const result = await meanwhile();
      if (child.exitCode !== null) throw commandError(args, await ended);
      return result;
    } finally {
      child.kill("SIGKILL");
      await ended;
    }
  }

  /** Restores each account, and returns the plans of all streams. */
  async restore(snapshotOrTime: string): Promise<readonly StatedPlan[]> {
    const plans: StatedPlan[] = [];
    for (const account of this.#pipeline.accounts) {
      const connection = ["--context", this.#context("target", account), "--timeout", "20s"];
      const { stdout } = await this.#run(["restore", snapshotOrTime, `${account}/*`, ...connection]);
      for (const line of stdout.trim().split("\n")) {
        const { status, plan } = JSON.parse(line) as { status?: string; plan: StatedPlan };
        if (status === "restored") plans.push(plan);
      }
    }
    return plans;
  }

  #backupCommand(): readonly string[] {
    const [first, ...others] = this.#pipeline.accounts.map((account) => this.#context("source", account));
    const otherAccounts = others.length > 0 ? ["--account-context", ...others] : [];
    return ["backup", "--context", first as string, ...otherAccounts, "--timeout", "20s"];
  }

  #context(site: "source" | "target", account: string): string {
    return join(this.#options.directory, `${site}-${account}.json`);
  }

  #withCommonFlags(args: readonly string[]): readonly string[] {
    return [...args, "--repository", join(this.#options.directory, "repository"), "--json"];
  }

  async #run(command: readonly string[]): Promise<RelightRun> {
    const { directory, build } = this.#options;
    const args = this.#withCommonFlags(command);
    const run = await (build ? runRelightOf(build, directory, args) : runRelight(directory, args));
    if (run.code !== 0) throw commandError(args, run);
    return run;
  }
}

function commandError([command]: readonly string[], { code, signal, stdout, stderr }: RelightRun): Error {
  const problems = stdout.split("\n").filter((line) => /"(?:error|faults|summary)"/.test(line));
  const output = [stderr.trim(), ...problems.map((line) => line.slice(-1_000))].join("\n");
  return new Error(`relight ${command} exited with ${code ?? signal}: ${output}`);
}
