import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Repository } from "../../../src/repository/repository.ts";
import type { ForgetPolicy } from "../../../src/repository/retention/policy.ts";
import type { Store } from "../../../src/repository/store/store.ts";

export const tool = "relight simulation";

/** The modules that the simulation runs. They come from this checkout, or from the sources of a release. */
async function loadModules(root: string) {
  const load = <Module>(path: string): Promise<Module> => import(pathToFileURL(join(root, path)).href);
  return {
    ...(await load<typeof import("../../../src/system/clock.ts")>("src/system/clock.ts")),
    ...(await load<typeof import("../../../src/repository/repository.ts")>("src/repository/repository.ts")),
    ...(await load<typeof import("../../../src/repository/retention/holds.ts")>("src/repository/retention/holds.ts")),
    ...(await load<typeof import("../../../src/repository/retention/forget.ts")>("src/repository/retention/forget.ts")),
    ...(await load<typeof import("../../../src/repository/retention/prune.ts")>("src/repository/retention/prune.ts")),
    ...(await load<typeof import("../../../src/backup/repository/backup-to-repository.ts")>(
      "src/backup/repository/backup-to-repository.ts",
    )),
    ...(await load<typeof import("../../../src/maintenance/release/release-stream.ts")>(
      "src/maintenance/release/release-stream.ts",
    )),
    ...(await load<typeof import("../../../src/restore/choose/choose-backups.ts")>(
      "src/restore/choose/choose-backups.ts",
    )),
    ...(await load<typeof import("../../../src/restore/restore-sources.ts")>("src/restore/restore-sources.ts")),
    ...(await load<typeof import("../memory-store.ts")>("test/support/memory-store.ts")),
    ...(await load<typeof import("../open-test-session.ts")>("test/support/open-test-session.ts")),
  };
}

type Modules = Awaited<ReturnType<typeof loadModules>>;
type Session = Awaited<ReturnType<Modules["openTestSession"]>>;

export interface SiteOptions {
  /** The directory with Relight's sources. */
  readonly root: string;
  readonly serverUrl: string;
  readonly recipient: string;
  /** In ms. */
  readonly startTime: number;
}

/** Relight in process, with repositories in memory. The host and the stores share a clock that the simulation moves. */
export class Site implements AsyncDisposable {
  readonly session: Session;
  readonly #modules: Modules;
  readonly #recipient: string;
  readonly #realClock: Pick<Modules["systemClock"], "now" | "monotonic">;
  #offsetMs = 0;
  #skippedMs = 0;
  repository!: Repository;

  private constructor(modules: Modules, session: Session, recipient: string) {
    const { now, monotonic } = modules.systemClock;
    this.session = session;
    this.#modules = modules;
    this.#recipient = recipient;
    this.#realClock = { now, monotonic };
    modules.systemClock.now = () => now() + this.#offsetMs + this.#skippedMs;
    modules.systemClock.monotonic = () => monotonic() + this.#skippedMs;
  }

  static async open({ root, serverUrl, recipient, startTime }: SiteOptions): Promise<Site> {
    const modules = await loadModules(root);
    const site = new Site(modules, await modules.openTestSession(serverUrl), recipient);
    site.#offsetMs = startTime - site.now;
    site.repository = await site.createRepository();
    return site;
  }

  get now(): number {
    return this.#modules.systemClock.now();
  }

  advanceTo(time: number): void {
    assert.ok(time >= this.now, "the clock would go back");
    this.#skippedMs += time - this.now;
  }

  createRepository(): Promise<Repository> {
    const memory = new this.#modules.MemoryStore();
    const written = new Map<string, Date>();
    const store: Store = {
      address: memory.address,
      list: async (prefix) =>
        (await memory.list(prefix)).map((object) => ({
          ...object,
          modified: written.get(object.name) ?? object.modified,
        })),
      get: (name, range) => memory.get(name, range),
      put: async (name, bytes) => {
        // A pack is a view of a larger buffer, which the writer may reuse.
        await memory.put(name, Uint8Array.prototype.slice.call(bytes));
        written.set(name, new Date(this.now));
      },
      delete: (name) => memory.delete(name),
      now: async () => new Date(this.now),
    };
    return this.#modules.Repository.init(store, { recipients: [this.#recipient] });
  }

  /** Returns the snapshot's id, and the streams with an open loss. */
  async backUp(expectDeletions: readonly string[] | undefined): Promise<{ id: string; lost: readonly string[] }> {
    const options = { tool, expectDeletions };
    const { snapshot, results, losses } = await this.#modules.backupToRepository(
      this.repository,
      this.session,
      options,
    );
    for (const result of results) if (result.status === "failed") throw result.error;
    return { id: snapshot.id, lost: losses.map(({ stream }) => stream) };
  }

  /** As `relight undo`. Returns the id of the safety snapshot. */
  async undo(stream: string, change: { readonly keys?: readonly string[]; readonly at?: Date } = {}): Promise<string> {
    const { repository, session } = this;
    const { chooseBackups, optionsToRestore, restoreSources, awaitWorkersOf } = this.#modules;
    const request = { purpose: "undo", snapshot: "latest", streams: [stream], ...change } as const;
    const chosen = await chooseBackups(repository, session, request);
    const options = {
      ...(await optionsToRestore(repository, chosen)),
      tool,
      shared: {},
      accountChoice: "flag",
    } as const;
    const opened = await restoreSources({}, session, { ...options, choices: { ifExists: "merge", ...chosen.choices } });
    const [result] = await awaitWorkersOf({}, opened);
    if (result && "error" in result) throw result.error;
    assert.equal(result?.status, "restored", `the undo of ${stream}`);
    return result.done.safetySnapshot ?? assert.fail(`the undo of ${stream} has saved nothing`);
  }

  /** As `relight forget` and `relight prune`. */
  async retain(policy: ForgetPolicy, repository = this.repository): Promise<void> {
    await this.#modules.forgetSnapshots(repository, policy);
    await this.#modules.pruneRepository(repository);
  }

  async hold(snapshot: string): Promise<void> {
    await this.#modules.holdSnapshot(this.repository, snapshot);
  }

  async release(streams: readonly string[]): Promise<void> {
    await this.#modules.releaseStreams(this.repository, streams, { tool });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    Object.assign(this.#modules.systemClock, this.#realClock);
    await this.session[Symbol.asyncDispose]();
  }
}
