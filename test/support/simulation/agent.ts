import assert from "node:assert/strict";
import { join } from "node:path";
import { AgentProcess } from "../agent-process.ts";
import { eventually } from "../eventually.ts";
import type { HookServer } from "../hook-server.ts";
import type { Alarm, Notification } from "./oracle/alarms.ts";
import { type RelightHost, webLogin } from "./relight.ts";

/** The fields that are read of the web UI's plan of an undo. */
export interface WebPlan {
  /** Empty if no plan could be made. */
  readonly plan: string;
  readonly confirm: string;
  readonly found?: readonly string[];
  readonly steps: readonly string[];
  readonly refusals: readonly object[];
  /** The same on the command line. */
  readonly command: string;
}

interface WebJob {
  readonly id: string;
  readonly state: "running" | "done" | "failed";
  readonly text: string;
}

/** The agent with its default schedule. Backups are minutes apart, so the history starts them with the web UI's button. */
export class Agent implements AsyncDisposable {
  readonly #host: RelightHost;
  readonly #hooks: HookServer;
  #process: AgentProcess | undefined;
  #cookie = "";
  /** Set when a server restarts. Only the next backup shows that the agent is connected again. */
  mayBeDisconnected = false;

  constructor(host: RelightHost, hooks: HookServer) {
    this.#host = host;
    this.#hooks = hooks;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  get log(): string[] {
    return this.#process?.lines.map(({ type, text }) => `${type}: ${text}`) ?? [];
  }

  /** Whether it says that it receives the events by which it detects purges. */
  get hearsPurges(): boolean {
    const lastWord = this.log.findLast((line) => /purge detection/i.test(line));
    return this.isRunning && !this.mayBeDisconnected && !/\boff\b/.test(lastWord ?? "");
  }

  /** Everything that the webhook has received, oldest first. */
  get notifications(): Notification[] {
    return this.#hooks.calls.flatMap(({ method, body }) => (method === "POST" ? JSON.parse(body) : []));
  }

  async start(): Promise<void> {
    if (this.#process) return;
    const { home, configFile, build, variables } = this.#host;
    this.#process = new AgentProcess(home, configFile, undefined, {
      entry: join(build, "bin", "relight.js"),
      variables,
    });
    await this.#process.says("working");
    const session = await eventually(() => this.#post("/api/session", webLogin));
    this.#cookie = session.headers.get("set-cookie")?.split(";")[0] ?? "";
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
    this.#process = undefined;
  }

  /** Does not wait for the backup. The web UI refuses it while the agent waits for its lease. */
  async pressBackup(): Promise<void> {
    await this.#post("/api/backups", {}).catch(() => {});
  }

  /** Suspends the agent, so that `work` sees a repository that does not change. */
  async whilePaused(work: () => Promise<void>): Promise<void> {
    this.#process?.signal("SIGSTOP");
    await work().finally(() => this.#process?.signal("SIGCONT"));
  }

  /** Waits for a backup that began after this call. Returns whether it succeeded. */
  async backUp(): Promise<boolean> {
    const agent = this.#process as AgentProcess;
    const whenIdle = (minCount: number): Promise<number> =>
      eventually(async () => {
        // The agent then starts over in another site, with new counters.
        if (this.log.some((line) => line.includes("claim to be site"))) return minCount;
        const count = await this.#metric(/^relight_jobs_total\{.*kind="backup"/);
        const { backups } = await this.#get<{ backups: { isRunning: boolean } | null }>("/api/agent");
        assert.ok(count >= minCount && backups?.isRunning === false, `no backup: ${this.log.slice(-3).join("; ")}`);
        return count;
      }, 25);
    const countBefore = await whenIdle(0);
    const linesBefore = agent.lines.length;
    await this.pressBackup();
    await whenIdle(countBefore + 1);
    this.mayBeDisconnected = false;
    return !agent.lines.slice(linesBefore).some(({ type }) => type === "backup-failed" || type === "paused");
  }

  /** Undefined if the web UI answers with an error. */
  async planUndo(loss: object): Promise<WebPlan | undefined> {
    const response = await this.#send("/api/undo/plan", loss);
    return response.ok ? ((await response.json()) as WebPlan) : undefined;
  }

  /** Confirms a plan, and waits for its job. */
  async carryOut({ plan, confirm }: WebPlan): Promise<WebJob> {
    const { id } = (await (await this.#post("/api/restore", { plan, confirm })).json()) as WebJob;
    return await eventually(async () => {
      const job = await this.#get<WebJob>(`/api/jobs/${id}`);
      assert.notEqual(job.state, "running");
      return job;
    }, 120);
  }

  async #get<Document>(path: string): Promise<Document> {
    const response = await fetch(this.#url(path), { headers: { cookie: this.#cookie } });
    if (!response.ok) throw new Error(`GET ${path} -> ${response.status}: ${await response.text()}`);
    return (await response.json()) as Document;
  }

  /** The open alarms by the web API, and their number by the metrics. */
  async openAlarms(): Promise<{ readonly web: readonly Alarm[]; readonly metrics: number }> {
    const { alarms } = await this.#get<{ alarms: readonly Alarm[] }>("/api/overview");
    return { web: alarms, metrics: await this.#metric(/^relight_alarms\{/) };
  }

  #url(path: string): string {
    return `http://127.0.0.1:${this.#host.webPort}${path}`;
  }

  async #metric(name: RegExp): Promise<number> {
    const lines = (await (await fetch(this.#url("/metrics"))).text()).split("\n");
    return lines.reduce((sum, line) => sum + (name.test(line) ? Number(line.split(" ").at(-1)) : 0), 0);
  }

  #send(path: string, body: object): Promise<Response> {
    return fetch(this.#url(path), { method: "POST", body: JSON.stringify(body), headers: { cookie: this.#cookie } });
  }

  async #post(path: string, body: object): Promise<Response> {
    const response = await this.#send(path, body);
    assert.equal(response.status, 200, await response.clone().text());
    return response;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.[Symbol.asyncDispose]();
  }
}
