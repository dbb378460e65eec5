import assert from "node:assert/strict";
import { renameSync, symlinkSync, writeFileSync } from "node:fs";
import type { Session } from "../../../src/jetstream/session.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../agent-process.ts";
import { startHooks } from "../hook-server.ts";
import { openTestSession } from "../open-test-session.ts";
import { StoryServer } from "../story-server.ts";
import type { Dice } from "../trials/dice.ts";
import { AlarmLog } from "./alarm-log.ts";
import { BusyStreams, streamNames } from "./busy-streams.ts";

/** The smallest target that an agent accepts. */
export const loseAtMostMs = 10_000;

/** A server that is written to, a store that can fail, and two agents that can be killed. */
export class AgentScene implements AsyncDisposable {
  readonly story: StoryServer;
  readonly repository: Repository;
  readonly alarms: AlarmLog;
  readonly streams: BusyStreams;
  /** When the store failed, in ms. */
  readonly outages: { readonly from: number; to: number }[] = [];
  readonly #settings: readonly string[];
  readonly #agents: AgentProcess[];
  readonly #resources: AsyncDisposableStack;
  #session: Session;

  private constructor(
    story: StoryServer,
    { repository, alarms, hookUrl }: { repository: Repository; alarms: AlarmLog; hookUrl: string },
    resources: AsyncDisposableStack,
    dice: Dice,
  ) {
    this.story = story;
    this.repository = repository;
    this.alarms = alarms;
    this.#resources = resources;
    this.#session = story.session;
    this.#settings = [
      ...[`server: ${story.server.url}`, "repository: store", "listen: 0", "drill: {every: never}"],
      "expect_purges: [ORDERS, USERS]",
      `rpo: ${loseAtMostMs / 1_000}s`,
      `alarms: {webhook: ${hookUrl}}`,
    ];
    this.streams = new BusyStreams(() => this.#session, dice);
    this.#agents = [this.#newAgent(0), this.#newAgent(1)];
  }

  static async start(version: string, dice: Dice): Promise<AgentScene> {
    await using starting = new AsyncDisposableStack();
    const story = starting.use(await StoryServer.start(version));
    const hooks = starting.use(await startHooks());
    for (const name of streamNames) await BusyStreams.create(story.session, name);
    const repository = await Repository.init(new DiskStore(story.path("repository")), undefined);
    writeFileSync(story.path("no-directory"), "");
    symlinkSync("repository", story.path("store"));
    const parts = { repository, alarms: new AlarmLog(hooks), hookUrl: hooks.url };
    return new AgentScene(story, parts, starting.move(), dice);
  }

  get session(): Session {
    return this.#session;
  }

  /** Starts the server again after it was ended. */
  async launchServer(): Promise<void> {
    await this.story.server.launch();
    await this.#session[Symbol.asyncDispose]();
    this.#session = await openTestSession(this.story.server.url, "5s");
  }

  /** While it fails, agents find a file where the repository's directory was. */
  setStore(state: "works" | "fails"): void {
    symlinkSync(state === "works" ? "repository" : "no-directory", this.story.path("next"));
    renameSync(this.story.path("next"), this.story.path("store"));
    const last = this.outages.at(-1);
    if (state === "fails") this.outages.push({ from: Date.now(), to: Number.POSITIVE_INFINITY });
    else if (last) last.to = Date.now();
  }

  /** Kills an agent; returns a function that starts it again. */
  async killAgent(index: number): Promise<() => Promise<void>> {
    await this.#agents[index]?.[Symbol.asyncDispose]();
    return async () => {
      const agent = this.#newAgent(index);
      this.#agents[index] = agent;
      await agent.says("page");
    };
  }

  /** Ends the agents as systemd does. */
  async stopAgents(): Promise<void> {
    for (const agent of this.#agents) {
      const { code, stderr } = await agent.stop();
      assert.equal(code, 0, `an agent ended with ${code}: ${stderr}`);
    }
  }

  #newAgent(index: number): AgentProcess {
    return new AgentProcess(this.story.directory, this.story.path(`agent-${index}.yaml`), this.#settings);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.streams.end();
    for (const agent of this.#agents) await agent[Symbol.asyncDispose]();
    await this.#session[Symbol.asyncDispose]();
    await this.#resources.disposeAsync();
  }
}
