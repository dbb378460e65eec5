import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { SitePlan } from "../../../src/restore/site/site-plan.ts";
import type { RestoredSiteJson } from "../../../src/results/site-restore-json.ts";
import { type RelightProcess, type RelightRun, runRelight, startRelight } from "../relight-process.ts";
import { ShippedSchemas } from "../shipped-schemas.ts";
import { type SiteChoices, TestSite } from "./test-site.ts";

/** A test site with a repository, and the commands for both. Each command has a new home directory, as on a new host. */
export class SiteStory implements AsyncDisposable {
  readonly site: TestSite;
  readonly repository: readonly string[];

  private constructor(site: TestSite) {
    this.site = site;
    this.repository = ["-r", join(site.directory, "repository"), "--password-file", join(site.directory, "password")];
  }

  static async start(choices: SiteChoices): Promise<SiteStory> {
    await using stack = new AsyncDisposableStack();
    const story = new SiteStory(stack.use(await TestSite.start(choices)));
    await writeFile(join(story.site.directory, "password"), "correct horse battery staple", { mode: 0o600 });
    await story.run(0, "init", ...story.repository);
    stack.move();
    return story;
  }

  /** Runs a command, and expects its exit code. */
  async run(code: number, ...args: readonly string[]): Promise<RelightRun> {
    const run = await runRelight(await this.#home(), args);
    assert.equal(run.code, code, `${args.join(" ")}\n${run.stdout}${run.stderr}`);
    if (process.env.RELIGHT_SHOW_OUTPUT && !args.includes("--json")) console.log(run.stdout + run.stderr);
    return run;
  }

  backUp(...args: readonly string[]): Promise<RelightRun> {
    return this.run(0, "backup", ...args, ...this.repository, ...this.site.flags);
  }

  restore(code: number, ...args: readonly string[]): Promise<RelightRun> {
    return this.run(code, ...this.#restoreWords(args));
  }

  /** The same with `--json`. Every line has to match the schema. */
  async restoreJson(code: number, ...args: readonly string[]): Promise<RestoredSiteJson & { readonly plan: SitePlan }> {
    const { stdout } = await this.restore(code, ...args, "--json");
    const documents = stdout
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    const schemas = new ShippedSchemas();
    for (const document of documents) schemas.check("site-restore", document);
    return { ...documents.at(-1), plan: documents[0] };
  }

  async startRestore(...args: readonly string[]): Promise<RelightProcess> {
    return startRelight(await this.#home(), this.#restoreWords(args));
  }

  /** Starts a restore, and kills it `afterMs` after it has printed so many lines of JSON. Returns whether it was killed. */
  async killRestore(
    { lines, afterMs = 0 }: { readonly lines: number; readonly afterMs?: number },
    ...args: readonly string[]
  ): Promise<boolean> {
    const { child, ended } = await this.startRestore(...args, "--json");
    let seen = 0;
    let timer: NodeJS.Timeout | undefined;
    child.stdout?.on("data", (text: string) => {
      seen += text.split("\n").length - 1;
      if (seen >= lines) timer ??= setTimeout(() => child.kill("SIGKILL"), afterMs);
    });
    const run = await ended;
    clearTimeout(timer);
    assert.ok(run.signal !== null || run.code === 0, run.stdout + run.stderr);
    return run.signal !== null;
  }

  #restoreWords(args: readonly string[]): string[] {
    return ["restore", "latest", ...args, ...this.repository, ...this.site.flags];
  }

  #home(): Promise<string> {
    return mkdtemp(join(this.site.directory, "home-"));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.site.stop();
  }
}
