import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { openTestSession } from "../open-test-session.ts";
import type { RelightRun } from "../relight-process.ts";
import { runInSharedProcess } from "../shared-commands.ts";
import { createStream, purgeStream } from "../stream-setup.ts";
import type { Operation } from "./intercepting-main.ts";

/** Expected values by their dotted path in a call. `undefined` means that the field must be missing. */
export type Fields = Readonly<Record<string, unknown>>;

/** By additional arguments: the fields that they change, or the exit code if the operation must not be called. */
export type Variants = Readonly<Record<string, Fields | number>>;

const users = (name: string): string => `users: [{user: ${name}, password: secret}]`;
const config = `accounts: {APP: {jetstream: on, ${users("app")}}, SYS: {${users("sys")}}}, system_account: SYS`;

/**
 * The repository "repo" has the sites "first" and "prod", each with the streams A, B and C. On prod, A and B have been
 * purged. Commands connect to prod. "dump" is an account backup, and "copy" an empty repository.
 */
export class WiringScene {
  readonly #resources = new AsyncDisposableStack();
  #home = "";
  #url = "";

  async start(files: Readonly<Record<string, string>>): Promise<void> {
    this.#home = await mkdtemp(join(tmpdir(), "relight-wiring-"));
    this.#resources.defer(() => rm(this.#home, { recursive: true }));
    for (const [name, text] of Object.entries(files)) await writeFile(join(this.#home, name), text, { mode: 0o600 });
    for (const name of ["repo", "copy"]) await this.run(`init --no-encryption -r ${name}`);
    await this.#startSite("first");
    const connection = await this.#startSite("prod");
    await this.run("account backup dump");
    for (const stream of ["A", "B"]) await purgeStream(connection, stream);
    await this.run("backup -r repo", 16);
  }

  async #startSite(name: string) {
    this.#url = this.#resources.use(await LocalServer.start({ version: "2.15", name, config })).url;
    const { connection } = this.#resources.use(await openTestSession(this.#url.replace("//", "//app:secret@"))).api;
    for (const stream of ["A", "B", "C"]) {
      await createStream(connection, { name: stream, subjects: [stream] });
      for (let count = 0; count < 3; count++) await connection.request(stream, name, { timeout: 30_000 });
    }
    await this.run(`backup -r repo --site ${name}`);
    return connection;
  }

  stop(): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** Runs a command to its end, and returns its output. */
  async run(line: string, exitCode = 0): Promise<string> {
    const { code, stdout, stderr } = await this.#execute(line);
    assert.equal(code, exitCode, `${line}\n${stdout}${stderr}`);
    return stdout;
  }

  #execute(line: string, operation = ""): Promise<RelightRun> {
    const [command = "", answer = ""] = line.split("<");
    // `forget` never connects, but a server address would select a site for it.
    const login = command.startsWith("forget")
      ? {}
      : { NATS_URL: this.#url, NATS_USER: "app", NATS_PASSWORD: "secret" };
    return runInSharedProcess(new URL("intercepting-main.ts", import.meta.url), {
      args: [operation, answer, ...command.trim().split(/ +/)],
      directory: this.#home,
      env: { ...login, HOME: this.#home, XDG_CONFIG_HOME: this.#home, AWS_EC2_METADATA_DISABLED: "true" },
    });
  }

  /**
   * Tests what a command passes to an operation, alone and with each variant. A variant that ends in "<yes" or "<no"
   * runs on a terminal with that answer. Every run checks all fields that the test mentions: one that neither
   * `defaults` nor the variant sets must be off (missing, false or empty). The variant "" overrides the plain command.
   */
  itPasses(command: string, operation: Operation, defaults: Fields, variants: Variants = {}): void {
    const paths = new Set([defaults, ...Object.values(variants)].flatMap((fields) => Object.keys(fields)));
    it(`${command} passes its flags to ${operation}`, async () => {
      const actual: Record<string, unknown> = {};
      const expected: Record<string, unknown> = {};
      for (const [flags, changes] of Object.entries<Fields | number>({ "": {}, ...variants })) {
        const { code, stdout, stderr } = await this.#execute(`${command} ${flags}`, operation);
        const call = /^intercepted (.*)$/m.exec(stdout)?.[1];
        if (typeof changes === "number") {
          expected[flags] = changes;
          actual[flags] = call ? "called" : code;
        } else {
          const fields = { ...defaults, ...changes };
          expected[flags] = fields;
          actual[flags] = call ? selectFields(JSON.parse(call), paths, fields) : stdout + stderr;
        }
      }
      assert.deepEqual(actual, expected);
    });
  }
}

function selectFields(call: Fields, paths: ReadonlySet<string>, expected: Fields): Fields {
  const selected: Record<string, unknown> = {};
  for (const path of paths) {
    const value = path.split(".").reduce<unknown>((parent, key) => (parent as Fields | undefined)?.[key], call);
    const isOff = value === undefined || value === false || (Array.isArray(value) && value.length === 0);
    if (path in expected || !isOff) selected[path] = value;
  }
  return selected;
}
