import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import type { StreamConfig, StreamState } from "../../src/jetstream/api-types.ts";
import { captureStream } from "../../src/jetstream/capture/capture-stream.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { repositorySources } from "../../src/source/repository-source.ts";
import { selectStreams } from "../../src/source/select-streams.ts";
import { eventually } from "./eventually.ts";
import { type RestoreStreamsOptions, restoreStreams, type StreamRestoreResult } from "./flat-restores.ts";
import { openTestSession } from "./open-test-session.ts";

/** "old 1" to "old 20". */
export const numbered = (word: string, last: number, first = 1): string[] =>
  Array.from({ length: last - first + 1 }, (_, index) => `${word} ${first + index}`);

/** A server or a cluster with a repository, for tests of streams that copy from each other. */
export class CopiedOrders implements AsyncDisposable {
  readonly session: Session;
  readonly repository: Repository;
  readonly home: string;
  readonly url: string;
  readonly #replicas: number;
  readonly #stack: AsyncDisposableStack;

  private constructor(
    parts: Pick<CopiedOrders, "session" | "repository" | "home" | "url">,
    replicas: number,
    stack: AsyncDisposableStack,
  ) {
    ({ session: this.session, repository: this.repository, home: this.home, url: this.url } = parts);
    this.#replicas = replicas;
    this.#stack = stack;
  }

  static async start(version: string, replicas: 1 | 3 = 1): Promise<CopiedOrders> {
    await using stack = new AsyncDisposableStack();
    const home = await mkdtemp(join(tmpdir(), "relight-copies-"));
    stack.defer(() => rm(home, { recursive: true, force: true }));
    const started = stack.use(
      replicas === 1 ? await LocalServer.start({ version }) : await LocalCluster.start({ version }),
    );
    const { url } = started instanceof LocalServer ? started : (started.servers[0] as LocalServer);
    const session = stack.use(await openTestSession(url));
    const repository = await Repository.init(new DiskStore(join(home, "repository")), undefined);
    return new CopiedOrders({ session, repository, home, url }, replicas, stack.move());
  }

  /** A stream that copies nothing listens on "NAME.>". */
  async create(name: string, more: Partial<StreamConfig> = {}): Promise<void> {
    const subjects = more.mirror || more.sources ? {} : { subjects: [`${name}.>`] };
    await this.session.api.createStream({ name, storage: "file", num_replicas: this.#replicas, ...subjects, ...more });
  }

  async publish(subject: string, payloads: readonly string[]): Promise<void> {
    for (const payload of payloads) {
      // A new stream of a cluster may have no leader yet.
      const ack = await eventually(() => this.session.api.connection.request(subject, payload, { timeout: 20_000 }));
      assert.ok(ack.json<{ seq?: number }>().seq, ack.string());
    }
  }

  async state(name: string): Promise<StreamState> {
    return (await this.session.api.streamInfo(name)).state;
  }

  async payloads(name: string): Promise<string[]> {
    const { api } = this.session;
    const payloads: string[] = [];
    await captureStream(api, await api.streamInfo(name), {
      sink: {
        take: (_sequence, _time, _subject, _headers, payload) => void payloads.push(Buffer.from(payload).toString()),
        room: () => Promise.resolve(),
      },
    });
    return payloads;
  }

  /** Waits until the last of these messages has arrived, and then demands exactly these. */
  async holds(name: string, expected: readonly string[]): Promise<void> {
    await eventually(async () => assert.ok((await this.payloads(name)).includes(expected.at(-1) ?? ""), name), 100);
    assert.deepEqual(await this.payloads(name), expected, name);
  }

  async backUp(): Promise<void> {
    const { results } = await backupToRepository(this.repository, this.session, { tool: "test", allowEmpty: true });
    for (const result of results) if (result.status === "failed") throw result.error;
  }

  async restore(
    streams: readonly string[],
    { snapshot = "latest", ...options }: Partial<RestoreStreamsOptions> & { readonly snapshot?: string } = {},
  ): Promise<StreamRestoreResult[]> {
    const { repository } = this;
    const withSafety = options.ifExists === "merge";
    const sources = repositorySources(repository, await selectStreams(repository, { snapshot, streams, withSafety }));
    const safetyDirectory = join(this.home, "safety");
    return await restoreStreams(this.session, {
      sources,
      ifExists: "replace",
      safetyDirectory,
      tool: "test",
      ...options,
    });
  }

  /** The same for one stream, which must be restored. */
  async restored(
    stream: string,
    options: Parameters<CopiedOrders["restore"]>[1] = {},
  ): Promise<Extract<StreamRestoreResult, { status: "restored" }>> {
    const [result] = await this.restore([stream], options);
    if (result?.status !== "restored") assert.fail(result && "error" in result ? result.error : result?.status);
    return result;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
