import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import type { Summary, SummaryCommand } from "../../src/results/summary-json.ts";
import { JsApiError, jsRequest } from "./js-request.ts";
import { openTestSession } from "./open-test-session.ts";
import { publishAll } from "./publish.ts";
import { type RelightRun, runRelight, summaryOf } from "./relight-process.ts";
import { createStream } from "./stream-setup.ts";

/** What differs after a restart. */
export interface Change {
  /** Null: the server has no name any more. */
  readonly name?: string | null;
  readonly newAddress?: boolean;
  readonly emptyDisk?: boolean;
}

/** The system hands out a freed port again, and Relight would take the new server for the site that was there. */
const formerPorts = new Set<number>();

/** Connects for the time of `work`. */
export async function withConnection<Result>(
  url: string,
  work: (nc: NatsConnection) => Promise<Result>,
): Promise<Result> {
  await using session = await openTestSession(url);
  return await work(session.api.connection);
}

/** Publishes these texts, and creates the stream if it is missing. */
export const write = (url: string, texts: readonly string[], stream = "ORDERS", replicas = 1): Promise<unknown> =>
  withConnection(url, async (nc) => {
    const config = { name: stream, subjects: [stream], num_replicas: replicas };
    await jsRequest(nc, `STREAM.INFO.${stream}`).catch(() => createStream(nc, config));
    await publishAll(
      nc,
      texts.map((payload) => ({ subject: stream, payload })),
    );
    // A message counts as older than a backup only with some ms between them.
    await sleep(60);
  });

/** The texts of a stream's messages, as the server tells them. Empty if it has no such stream. */
export const read = (url: string, stream = "ORDERS"): Promise<readonly string[]> =>
  withConnection(url, async (nc) => {
    const texts: string[] = [];
    for (let seq = 1; ;) {
      type Answer = { readonly message: { readonly seq: number; readonly data: string } };
      const answer = await jsRequest<Answer>(nc, `STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" }).catch(
        (error) => {
          if (!(error instanceof JsApiError)) throw error;
        },
      );
      if (!answer) return texts;
      texts.push(atob(answer.message.data));
      seq = answer.message.seq + 1;
    }
  });

/** "real 1", "real 2", and so on. */
export const numbered = (text: string, last: number, first = 1): readonly string[] =>
  Array.from({ length: last - first + 1 }, (_, at) => `${text} ${first + at}`);

/** A site of one server, which can come back under other names and addresses. */
export class Place implements AsyncDisposable {
  #server: LocalServer;
  #name: string | undefined;
  readonly #version: string;
  readonly #disk: string;

  private constructor(server: LocalServer, version: string, name: string | undefined) {
    this.#server = server;
    this.#version = version;
    this.#name = name;
    this.#disk = server.storeDirectory;
  }

  static async start(version: string, name: string | undefined, storeDirectory: string): Promise<Place> {
    return new Place(await LocalServer.start({ version, name, storeDirectory }), version, name);
  }

  get url(): string {
    return this.#server.url;
  }

  get disk(): string {
    return this.#disk;
  }

  /** `meanwhile` runs while the server is down. */
  async restart({ name, newAddress, emptyDisk }: Change = {}, meanwhile?: () => Promise<unknown>): Promise<void> {
    const { port } = this.#server;
    formerPorts.add(port);
    await this.#server.stop();
    if (emptyDisk) await rm(this.#disk, { recursive: true });
    await meanwhile?.();
    this.#name = name === undefined ? this.#name : (name ?? undefined);
    const options = { version: this.#version, name: this.#name, storeDirectory: this.#disk };
    this.#server = await LocalServer.start({ ...options, port: newAddress ? undefined : port });
    for (let retries = 0; newAddress && formerPorts.has(this.#server.port); retries++) {
      assert.ok(retries < 10, `the system keeps handing out former ports, such as ${this.#server.port}`);
      await this.#server.stop();
      this.#server = await LocalServer.start(options);
    }
  }

  api(subject: string, body?: object): Promise<unknown> {
    return withConnection(this.url, (nc) => jsRequest(nc, subject, body));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.stop();
  }
}

type Where = { readonly url: string } | undefined;

/** One repository, and the servers that share it. */
export class SharedRepository implements AsyncDisposable {
  readonly directory: string;
  readonly address: string;
  readonly #places = new AsyncDisposableStack();
  #disks = 0;

  private constructor(directory: string) {
    this.directory = directory;
    this.address = join(directory, "repository");
  }

  static async start(): Promise<SharedRepository> {
    const shared = new SharedRepository(await mkdtemp(join(tmpdir(), "relight-sites-")));
    await Repository.init(new DiskStore(shared.address), undefined);
    return shared;
  }

  open(): Promise<Repository> {
    return Repository.open(new DiskStore(this.address), {});
  }

  async place(name?: string, version = "2.15"): Promise<Place> {
    return this.#places.use(await Place.start(version, name, join(this.directory, `disk-${++this.#disks}`)));
  }

  /** Runs a command on the repository, and with the address of `at`. */
  run(at: Where, words: string): Promise<RelightRun> {
    return runRelight(this.directory, [...words.split(" "), "-r", this.address, ...(at ? ["-s", at.url] : [])]);
  }

  /** Like `run`, but it fails at another exit code. Returns all that was printed. */
  async ends(code: number, at: Where, words: string): Promise<string> {
    const run = await this.run(at, words);
    assert.equal(run.code, code, `relight ${words}\n${run.stdout}${run.stderr}`);
    return run.stdout + run.stderr;
  }

  /** `Command` is the one that `words` begin with. */
  async json<Command extends SummaryCommand>(at: Where, words: string): Promise<Summary<Command>> {
    return summaryOf(await this.run(at, `${words} --json`)) as unknown as Summary<Command>;
  }

  /** Makes a backup, and tells it in one line: "prod", "new staging", "prod: vanished", "prod-2 claims prod". */
  async backUp(at: Where, flags = ""): Promise<string> {
    const summary = await this.json<"backup">(at, `backup --allow-empty${flags && ` ${flags}`}`);
    assert.ok(!("error" in summary), JSON.stringify(summary));
    const codes = summary.unexpected.map(({ code }) => code).join(", ");
    const claim = summary.site_questions?.find(({ kind, site }) => kind === "claim" && site === summary.site);
    if (claim) return `${claim.site} claims ${claim.other_site}`;
    return `${summary.new_site ? "new " : ""}${summary.site}${codes && `: ${codes}`}`;
  }

  /** The texts of a stream in a site's backups. */
  async stored(site: string, snapshot = "latest", stream = "ORDERS"): Promise<readonly string[]> {
    const { code, stdout, stderr } = await this.run(undefined, `export ${snapshot} ${stream} --site ${site}`);
    assert.equal(code, 0, stderr);
    return stdout.split("\n").flatMap((line) => (line ? (JSON.parse(line) as { data: string }).data : []));
  }

  /** The site of each snapshot, oldest first. */
  async sitesOfSnapshots(): Promise<readonly (string | undefined)[]> {
    return (await this.json<"snapshots">(undefined, "snapshots")).snapshots.map(({ site }) => site);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#places.disposeAsync();
    await rm(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
