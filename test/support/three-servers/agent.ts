import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { userLine } from "../../../src/web/server/access/passwords.ts";
import { AgentProcess } from "../agent-process.ts";
import { eventually } from "../eventually.ts";

/** How often the agent looks at the cluster. Its backups are five minutes apart. */
export const probeEveryMs = 20_000;

const login = { user: "operator", password: "correct horse" };

/** The agent as a process, with the default schedule of backups and probes. */
export class Agent implements AsyncDisposable {
  /** Its configuration. Commands do not find a file of this name by themselves, so those of alarms must be complete. */
  readonly file: string;
  /** Its first backup has all that was acknowledged before this. */
  readonly startedAt = Date.now();
  readonly #directory: string;
  readonly #page: string;
  readonly #process: AgentProcess;

  private constructor(directory: string, port: number, settings: readonly string[]) {
    this.file = join(directory, "agent.yaml");
    this.#directory = directory;
    this.#page = `http://127.0.0.1:${port}`;
    this.#process = new AgentProcess(directory, this.file, [
      `context: ${join(directory, "app.json")}`,
      `system_context: ${join(directory, "sys.json")}`,
      `repository: ${join(directory, "repository")}`,
      "drill: false",
      `listen: 127.0.0.1:${port}`,
      "web: {users_file: users, allow: [backup]}",
      ...settings,
    ]);
  }

  /** Resolves after its first backup. `settings`: further lines of its configuration. */
  static async start(directory: string, settings: readonly string[]): Promise<Agent> {
    await writeFile(join(directory, "users"), `${await userLine(login.user, login.password)}\n`);
    const [port = 0] = await freePorts(1);
    await using opened = new AsyncDisposableStack();
    const agent = opened.use(new Agent(directory, port, settings));
    await eventually(async () => assert.ok((await agent.#countBackups()) > 0, `no backup:\n${agent.log}`), 500);
    opened.move();
    return agent;
  }

  get log(): string {
    return this.#process.lines.map(({ time, type, text }) => `${time.slice(11, 19)} ${type}: ${text}`).join("\n");
  }

  /** Lets the next backup happen now, with the button of the web UI, and waits for it. */
  async backUp(): Promise<void> {
    const post = async (path: string, body: object, cookie = ""): Promise<Response> => {
      const options = { method: "POST", body: JSON.stringify(body), headers: { cookie } };
      const response = await fetch(new URL(path, this.#page), options);
      assert.equal(response.status, 200, await response.text());
      return response;
    };
    const before = await this.#countBackups();
    const session = await post("/api/session", login);
    await post("/api/backups", {}, session.headers.get("set-cookie")?.split(";")[0]);
    await eventually(async () => assert.ok((await this.#countBackups()) > before, "the agent makes no backup"), 500);
  }

  async #countBackups(): Promise<number> {
    const names = await readdir(join(this.#directory, "repository", "snapshots")).catch(() => []);
    return names.filter((name) => /^\d{8}T[\w.]+-\w+$/.test(name)).length;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#process[Symbol.asyncDispose]();
  }
}
