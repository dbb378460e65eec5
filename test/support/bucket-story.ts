import assert from "node:assert/strict";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { pasteIntoShell, type RelightRun } from "./relight-process.ts";
import { StoryServer } from "./story-server.ts";

/** A server with the stream ORDERS, and the command line with a repository in a bucket. */
export class BucketStory implements AsyncDisposable {
  readonly server: StoryServer;
  /** The environment of the commands. */
  readonly variables: Record<string, string>;
  readonly #place: string;

  private constructor(server: StoryServer, bucket: string, endpoint: string) {
    this.server = server;
    this.variables = { NATS_URL: server.server.url };
    this.#place = `-r s3://${bucket}/nats --s3-endpoint ${endpoint}`;
  }

  static async start(bucket: string, endpoint: string): Promise<BucketStory> {
    const story = new BucketStory(await StoryServer.start("2.15"), bucket, endpoint);
    await story.server.fill("ORDERS", 3);
    return story;
  }

  /** Runs `relight` with these words and the bucket's flags, unless they name another repository. */
  async run(code: number, words: string, variables = {}): Promise<RelightRun & { readonly output: string }> {
    return await this.#paste(code, `relight ${words} ${words.includes(" -r ") ? "" : this.#place}`, variables);
  }

  /** Runs the command that an output suggests, as it stands there. */
  async follow(code: number, output: string, name: string): Promise<RelightRun & { readonly output: string }> {
    const line = commandsIn(output).find((one) => one.startsWith(`relight ${name}`));
    return await this.#paste(code, line ?? assert.fail(`no relight ${name} in:\n${output}`), {});
  }

  /** Restores ORDERS under another name, checks its size, and deletes it again. */
  async restores(words = "latest"): Promise<void> {
    await this.run(0, `restore ${words} ORDERS --as BACK`);
    const { api } = this.server.session;
    assert.equal((await api.streamInfo("BACK")).state.messages, 3 * 64);
    await api.deleteStream("BACK");
  }

  async #paste(code: number, line: string, variables: object): Promise<RelightRun & { readonly output: string }> {
    const run = await pasteIntoShell(this.server.directory, line, { ...this.variables, ...variables });
    const output = run.stdout + run.stderr;
    assert.equal(run.code, code, `${line}\n${output}`);
    return { ...run, output };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.server[Symbol.asyncDispose]();
  }
}
