import assert from "node:assert/strict";
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import type { AgentHost, PageAgent } from "../../src/agent/agent-host.ts";
import { readSettings } from "../../src/agent/configuration/settings.ts";
import type { AgentEvent } from "../../src/agent/job-context.ts";
import type { RepositoryView } from "../../src/agent/repository-view.ts";
import { runAgent } from "../../src/agent/run-agent.ts";
import { Repository } from "../../src/repository/repository.ts";
import { changedStore } from "../../src/repository/store/guarded-store.ts";
import { s3Store } from "../../src/repository/store/s3/s3-store.ts";
import { putBrief, type Store } from "../../src/repository/store/store.ts";
import { systemClock } from "../../src/system/clock.ts";
import { StoryServer } from "./story-server.ts";
import { createStream } from "./stream-setup.ts";
import { TestClock } from "./test-clock.ts";
import { type S3Request, UnrulyS3 } from "./unruly-s3.ts";
import { watchedStore } from "./watched-store.ts";

/** The agent's loops look around every two seconds. */
const stepMs = 2_000;

export const idleSettings = ({ server }: StoryServer, s3: UnrulyS3): readonly string[] => [
  `server: ${server.url}`,
  `repository: s3:${s3.endpoint}/${s3.bucket}`,
  "drill: false",
  "listen: 127.0.0.1:0",
];

export async function startIdleServer(): Promise<StoryServer> {
  const story = await StoryServer.start("2.15");
  await createStream(story.nc, { name: "ORDERS", subjects: ["orders"] });
  await story.nc.request("orders", "one");
  return story;
}

/**
 * An agent with default settings and no drills, one idle stream and a mock S3 server. Its time passes only in `run`, and
 * only while the agent waits for nothing else. It replaces the clock of the whole process, apart from the time-outs.
 */
export class IdleAgent implements AsyncDisposable {
  readonly clock = new TestClock();
  readonly events: AgentEvent[] = [];
  readonly story: StoryServer;
  readonly s3: UnrulyS3;
  readonly #resources = new AsyncDisposableStack();
  #page: PageAgent | undefined;
  #view: RepositoryView | undefined;
  #holds = 0;

  private constructor(story: StoryServer, s3: UnrulyS3) {
    this.story = this.#resources.use(story);
    this.s3 = this.#resources.use(s3);
  }

  static async start(): Promise<IdleAgent> {
    const agent = new IdleAgent(await startIdleServer(), await UnrulyS3.start());
    await agent.#start();
    return agent;
  }

  get view(): RepositoryView {
    return this.#view ?? assert.fail("the agent has not started");
  }

  /** The repository as another host sees it. Its requests are among those of `s3` too. */
  open(store = this.#newStore()): Promise<Repository> {
    return Repository.open(store, {});
  }

  #newStore(): Store {
    return s3Store(`s3://${this.s3.bucket}`, { endpoint: this.s3.endpoint });
  }

  async #start(): Promise<void> {
    const { clock, s3 } = this;
    const realClock = { ...systemClock };
    this.#resources.defer(() => void Object.assign(systemClock, realClock));
    // The agent remembers the repository's location on this host.
    const environment = process.env;
    this.#resources.defer(() => void Object.assign(process, { env: environment }));
    process.env = { ...environment, XDG_STATE_HOME: this.story.directory };
    // The stream's message must not be from the future.
    clock.time = Date.now() + 1_000;
    Object.assign(systemClock, { now: clock.now, monotonic: clock.monotonic });
    s3.amazon.pageSize = 1_000;
    s3.clock = () => new Date(clock.now());
    await Repository.init(this.#newStore(), undefined);
    const store = this.#watched(this.#newStore());
    const host: AgentHost = {
      tool: "relight test",
      openStore: async () => store,
      openRepository: async (_settings, wrap) =>
        Object.assign(await this.open(wrap?.(store) ?? store), { location: s3.endpoint }),
      preparePage: async () => ({
        address: (port) => `http://127.0.0.1:${port}/`,
        loadToken: async () => {},
        tokenHint: () => undefined,
        tls: undefined,
        certificateWarning: () => undefined,
        open: (_repository, view, page) => {
          this.#view = view;
          const refresh = view.refresh.bind(view);
          view.refresh = (options) => this.#holdTime(() => refresh(options));
          this.#page = page;
          return { handle: (_request, response) => response.end(), [Symbol.asyncDispose]: async () => {} };
        },
        openWaiting: (fault) => assert.fail(fault()),
      }),
    };
    const settings = readSettings(idleSettings(this.story, s3).join("\n"), `${this.story.directory}/agent.yaml`);
    const stop = new AbortController();
    const agentClock = { ...systemClock, sleep: clock.sleep.bind(clock), every: clock.every.bind(clock) };
    const onEvent = (event: AgentEvent): void => void this.events.push(event);
    const running = runAgent({ signal: stop.signal, clock: agentClock, onEvent }, settings, host);
    this.#resources.defer(async () => {
      stop.abort();
      await running;
    });
    while (!this.#page?.work()) await Promise.race([running, sleep(10)]);
    // Time does not wait for the first verification and retention, so it passes slowly until they have ended.
    const hasDone = (job: string): boolean => this.events.some(({ kind }) => kind === job);
    while (!hasDone("verification") || !hasDone("retention")) await Promise.all([this.run(stepMs), sleep(100)]);
  }

  async #holdTime<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#holds++;
    try {
      return await work();
    } finally {
      this.#holds--;
    }
  }

  #watched(store: Store): Store {
    return changedStore(store, {
      ...watchedStore(store, (_request, work) => this.#holdTime(work)),
      list: (...request) => this.#holdTime(() => store.list(...request)),
      putBrief: (name, bytes) => this.#holdTime(() => putBrief(store, name, bytes)),
    });
  }

  /** Lets this much time pass, and returns the requests that the bucket got meanwhile. */
  async run(ms: number): Promise<readonly S3Request[]> {
    this.s3.requests.length = 0;
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      await this.clock.advance(stepMs);
      await this.#settle();
    }
    return [...this.s3.requests];
  }

  async #settle(): Promise<void> {
    await turn();
    while (this.#isBusy) {
      await sleep(1);
      await turn();
    }
  }

  get #isBusy(): boolean {
    return this.#holds > 0 || this.#page?.work()?.backups.isRunning === true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

export interface RequestCounts {
  /** Requests that cost money, which are all but DELETE. */
  readonly lease: number;
  readonly others: number;
  /** All requests, by keys such as "LIST snapshots/". */
  readonly byKind: ReadonlyMap<string, number>;
}

export function countRequests(requests: readonly S3Request[]): RequestCounts {
  const kinds = requests.map(({ method, key, query }) => {
    const listed = query.get("prefix");
    const name = listed ?? (key || `?${[...query.keys()][0]}`);
    const [folder] = /^(?:clock-|snapshots\/pending-|[^/]*\/?)/.exec(name) ?? [];
    return `${listed === null ? method : "LIST"} ${folder}`;
  });
  const billed = kinds.filter((kind) => !kind.startsWith("DELETE"));
  const lease = billed.filter((kind) => kind.endsWith(" leases/")).length;
  const byKind = new Map([...Map.groupBy(kinds.sort(), (kind) => kind)].map(([kind, all]) => [kind, all.length]));
  return { lease, others: billed.length - lease, byKind };
}
