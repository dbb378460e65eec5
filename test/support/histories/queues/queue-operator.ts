import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Repository } from "../../../../src/repository/repository.ts";
import { latestEntries } from "../../../../src/repository/snapshots/latest-entries.ts";
import { DiskStore } from "../../../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../../agent-process.ts";
import { eventually } from "../../eventually.ts";
import { type HookServer, startHooks } from "../../hook-server.ts";
import { pasteIntoShell, type RelightRun, runRelight, summaryOf } from "../../relight-process.ts";
import type { QueueHistory } from "./plan-queue.ts";

/** The RPO of followed queues. */
export const followedRpoMs = 5_000;

/** An alarm about lost data, as the webhook received it. */
export interface LossAlarm {
  readonly id: string;
  readonly text: string;
  readonly cure: string;
  readonly incident?: string;
  /** When `findAlarm` first saw it. */
  readonly at: number;
  readonly hasEnded: boolean;
}

interface WebhookAlarm extends Omit<LossAlarm, "at" | "hasEnded"> {
  readonly kind: string;
  readonly stream: string | null;
}

/** The agent, its repository, a receiver of its alarms, and a shell, for all queues of one site. */
export class QueueOperator implements AsyncDisposable {
  readonly #directory: string;
  readonly #hooks: HookServer;
  readonly #settings: readonly string[];
  readonly #arrivals = new Map<string, number>();
  #agent: AgentProcess | undefined;

  private constructor(directory: string, hooks: HookServer, settings: readonly string[]) {
    this.#directory = directory;
    this.#hooks = hooks;
    this.#settings = settings;
  }

  /** Each account's user and password are its name. */
  static async create(directory: string, url: string, accounts: readonly string[], isFollowed: boolean) {
    const contextFile = (account: string): string => join(directory, `${account}.json`);
    for (const account of accounts) {
      await writeFile(contextFile(account), JSON.stringify({ url, user: account, password: account }));
    }
    await Repository.init(new DiskStore(join(directory, "repository")), undefined);
    const hooks = await startHooks();
    // With rare backups, only the follower can have the newest jobs.
    const schedule = isFollowed
      ? [`targets: { "*": { rpo: ${followedRpoMs / 1_000}s } }`, "backup: { every: 5m }"]
      : ["backup: { every: 3s }"];
    return new QueueOperator(directory, hooks, [
      `context: ${JSON.stringify(accounts.map(contextFile))}`,
      `repository: ${join(directory, "repository")}`,
      `alarms: { webhook: "${hooks.url}" }`,
      "listen: 127.0.0.1:0",
      "drill: false",
      ...schedule,
    ]);
  }

  /** Returns when the agent runs, and each of the queues has a backup. */
  async startAgent(histories: readonly QueueHistory[]): Promise<void> {
    this.#agent = new AgentProcess(this.#directory, this.#configFile, this.#settings);
    await this.#agent.says("page");
    await eventually(async () => {
      const sequences = await this.readBackedUpSequences();
      for (const { stream } of histories) assert.ok(sequences.has(stream), `${stream} has no backup`);
    }, 500);
  }

  async stopAgent(): Promise<void> {
    await this.#agent?.stop();
  }

  /** The last sequence of each stream's latest backup. */
  async readBackedUpSequences(): Promise<ReadonlyMap<string, number>> {
    const repository = await Repository.open(new DiskStore(join(this.#directory, "repository")), {});
    const entries = [...(await latestEntries(repository)).values()];
    return new Map(entries.map(({ stream, lastSequence }) => [stream, lastSequence]));
  }

  /** The first alarm about a stream's data. It has ended only if all later ones have too. Poll it for exact times. */
  findAlarm(stream: string): LossAlarm | undefined {
    const isAboutData = (alarm: WebhookAlarm): boolean =>
      alarm.stream === stream && ["history", "consumer"].includes(alarm.kind);
    const openIds = new Set<string>();
    let first: WebhookAlarm | undefined;
    for (const { body } of this.#hooks.calls) {
      const { began = [], ended = [] } = JSON.parse(body || "{}") as Partial<Record<string, readonly WebhookAlarm[]>>;
      for (const { id } of ended.filter(isAboutData)) openIds.delete(id);
      for (const { id } of began.filter(isAboutData)) openIds.add(id);
      first ??= began.find(isAboutData);
    }
    if (!first) return undefined;
    const at = this.#arrivals.get(stream) ?? Date.now();
    this.#arrivals.set(stream, at);
    return { ...first, at, hasEnded: openIds.size === 0 };
  }

  /** The streams that `relight undo` without a name lists. */
  async listAccidents(account: string): Promise<readonly string[]> {
    const flags = ["--agent-config", this.#configFile, "--context", `./${account}.json`, "--json"];
    const run = await runRelight(this.#directory, ["undo", ...flags], this.#directory);
    assert.equal(run.code, 0, run.stdout + run.stderr);
    const { accidents, consumers } = summaryOf(run) as Record<"accidents" | "consumers", { stream: string }[]>;
    return [...accidents, ...consumers].map(({ stream }) => stream);
  }

  paste(command: string): Promise<RelightRun> {
    return pasteIntoShell(this.#directory, command, { RELIGHT_CONFIG: this.#configFile });
  }

  /** The running agent's warnings and failures. */
  get agentProblems(): readonly string[] {
    const problems = this.#agent?.lines.filter(({ type }) => ["warning", "trouble"].includes(type)) ?? [];
    return problems.map(({ time, text }) => `${time} agent: ${text}`);
  }

  get #configFile(): string {
    return join(this.#directory, "relight.yaml");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#agent?.[Symbol.asyncDispose]();
    await this.#hooks[Symbol.asyncDispose]();
  }
}
