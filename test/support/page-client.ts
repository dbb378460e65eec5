import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RepositoryView } from "../../src/agent/repository-view.ts";
import type { ClusterSession } from "../../src/cluster/apply/cluster-session.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Repository } from "../../src/repository/repository.ts";
import type { AccessSettings } from "../../src/web/server/access/access-settings.ts";
import { AccessToken } from "../../src/web/server/access/access-token.ts";
import { readUsers, userLine } from "../../src/web/server/access/passwords.ts";
import { WatchedFiles } from "../../src/web/server/access/watched-files.ts";
import type { JobDocument, SessionDocument } from "../../src/web/server/api.ts";
import type { Servers } from "../../src/web/server/changes/servers.ts";
import { servePage, WebPage } from "../../src/web/server/web-page.ts";
import { eventually } from "./eventually.ts";
import { openTestSession } from "./open-test-session.ts";
import type { RepositoryStory } from "./repository-story.ts";

const nowhere = async (): Promise<never> => assert.fail("this test has no server");

export const noServers: Servers = {
  tool: "relight test",
  repositoryOptions: [],
  openAccount: nowhere,
  openCluster: nowhere,
  connectionOptions: () => [],
};

const password = "correct horse";

/** The users of a file that has one line, and never changes. */
export async function onlyAlice(): Promise<AccessSettings["users"]> {
  const line = await userLine("alice", password);
  const parse = (): ReadonlyMap<string, string> => readUsers(line, "users");
  return await WatchedFiles.open({ title: "the users", paths: [], read: async () => line, parse });
}

/** The page of a story on a free port, and a person who uses it. */
export class PageClient implements AsyncDisposable {
  readonly address: string;
  readonly #resources = new AsyncDisposableStack();
  readonly #headers: Record<string, string> = {};

  /** The address for a browser, with the token if there is one. */
  get url(): string {
    const token = this.#headers.authorization?.replace("Bearer ", "");
    return token ? `${this.address}#token=${token}` : this.address;
  }

  private constructor(address: string) {
    this.address = address;
  }

  /** Signs in to a web UI that is already being served, such as that of an agent. */
  static async signIn(address: string, credentials: { user: string; password: string }): Promise<PageClient> {
    const client = new PageClient(address);
    await client.post<SessionDocument>("/api/session", credentials);
    return client;
  }

  static ofStory({ repository, server }: RepositoryStory, allow?: AccessSettings["allow"]): Promise<PageClient> {
    const openAccount = (): Promise<Session> => openTestSession(server.server.url);
    const openCluster = async (): Promise<ClusterSession> => {
      const session = await openAccount();
      const dispose = async (): Promise<void> => await session[Symbol.asyncDispose]();
      return { session, account: session.api, others: [], system: undefined, [Symbol.asyncDispose]: dispose };
    };
    return PageClient.open(repository, { openAccount, openCluster }, allow);
  }

  /** `allow`: alice has signed in, and may do this. Without it, the client has the token. */
  static async open(
    repository: Repository,
    servers: Partial<Servers>,
    allow: AccessSettings["allow"] = [],
  ): Promise<PageClient> {
    const users = allow.length > 0 ? await onlyAlice() : undefined;
    const state = await mkdtempDisposable(join(tmpdir(), "relight-state-"));
    const token = users ? undefined : new AccessToken({ path: join(state.path, "web-token") });
    const access = { users, token, tls: undefined, proxy: undefined, allow };
    const own: Servers = { ...noServers, repositoryOptions: ["-r", repository.store.address], ...servers };
    const page = new WebPage({ repository, view: new RepositoryView(repository), access, servers: own });
    const served = await servePage(page, { host: "127.0.0.1", port: 0 }, access);
    const client = new PageClient(served.address);
    if (token) client.#headers.authorization = `Bearer ${await token.load(assert.fail)}`;
    client.#resources.use(state);
    client.#resources.use(page);
    client.#resources.use(served);
    if (allow.length > 0) await client.post<SessionDocument>("/api/session", { user: "alice", password });
    return client;
  }

  get<Document>(path: string, status = 200): Promise<Document> {
    return this.#ask(path, status, {});
  }

  post<Document>(path: string, body: object, status = 200): Promise<Document> {
    return this.#ask(path, status, { method: "POST", body: JSON.stringify(body) });
  }

  fetch(path: string, options: RequestInit = {}): Promise<Response> {
    return fetch(new URL(path, this.address), { ...options, headers: this.#headers });
  }

  /** Waits until a job has ended. */
  async ended({ id }: JobDocument): Promise<JobDocument> {
    return await eventually(async () => {
      const job = await this.get<JobDocument>(`/api/jobs/${id}`);
      assert.notEqual(job.state, "running", JSON.stringify(job));
      return job;
    });
  }

  async #ask<Document>(path: string, status: number, options: RequestInit): Promise<Document> {
    const response = await this.fetch(path, options);
    const text = await response.text();
    assert.equal(response.status, status, text);
    const cookie = response.headers.get("set-cookie")?.split(";")[0];
    if (cookie) this.#headers.cookie = cookie;
    return JSON.parse(text) as Document;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync();
  }
}
