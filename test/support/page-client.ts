import assert from "node:assert/strict";
import { RepositoryView } from "../../src/agent/repository-view.ts";
import type { ClusterSession } from "../../src/cluster/apply/cluster-session.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Repository } from "../../src/repository/repository.ts";
import type { AccessSettings } from "../../src/web/server/access/access-settings.ts";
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
  #cookie = "";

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

  /** `allow`: alice has signed in, and may do this. */
  static async open(
    repository: Repository,
    servers: Partial<Servers>,
    allow: AccessSettings["allow"] = [],
  ): Promise<PageClient> {
    const users = allow.length > 0 ? await onlyAlice() : undefined;
    const access = { users, tls: undefined, proxy: undefined, allow };
    const own: Servers = { ...noServers, repositoryOptions: ["-r", repository.store.address], ...servers };
    const page = new WebPage({ repository, view: new RepositoryView(repository), access, servers: own });
    const served = await servePage(page, { host: "127.0.0.1", port: 0 }, access);
    const client = new PageClient(served.address);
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

  /** Waits until a job has ended. */
  async ended({ id }: JobDocument): Promise<JobDocument> {
    return await eventually(async () => {
      const job = await this.get<JobDocument>(`/api/jobs/${id}`);
      assert.notEqual(job.state, "running", JSON.stringify(job));
      return job;
    });
  }

  async #ask<Document>(path: string, status: number, options: RequestInit): Promise<Document> {
    const response = await fetch(new URL(path, this.address), { ...options, headers: { cookie: this.#cookie } });
    const text = await response.text();
    assert.equal(response.status, status, text);
    this.#cookie = response.headers.get("set-cookie")?.split(";")[0] ?? this.#cookie;
    return JSON.parse(text) as Document;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync();
  }
}
