import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { until } from "../../../src/system/until.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { builtRelight, startRelight } from "../../../test/support/relight-process.ts";
import type { StreamFacts } from "../../../test/support/stream-info.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import type { Transcript } from "../../../test/support/three-servers/transcript.ts";
import { Applications, type AppStream, consumer, streams, type Traffic } from "./applications.ts";

export interface SceneOptions {
  /** The old servers. */
  readonly cluster: LocalCluster;
  /** A temporary directory. */
  readonly home: string;
  readonly transcript: Transcript;
  /** The history of each stream but the bucket. */
  readonly megabytes: number;
  readonly pullSeconds: number;
}

/** The longest waits of one stream's applications, in seconds. */
export interface Pauses {
  readonly stream: string;
  readonly publisher: number;
  readonly worker: number | undefined;
}

export interface Phase {
  readonly name: string;
  readonly seconds: number;
  readonly pauses: readonly Pauses[];
}

const messageBytes = 2_000;
const bucket = { max_msgs_per_subject: 1, discard: "new", allow_direct: true, allow_rollup_hdrs: true };
/** Long enough for a client that waits for its missed heartbeats. */
const resumeWait = { withinMs: 120_000, everyMs: 50 };

/** A cluster in use, its repository, and the operator's command line. */
export class Scene implements AsyncDisposable {
  readonly applications: Applications;
  readonly phases: Phase[] = [];
  readonly old: LocalCluster;
  readonly #options: SceneOptions;
  /** The servers that the operator's commands go to. */
  #urls: readonly string[] = [];

  constructor(options: SceneOptions) {
    this.#options = options;
    this.old = options.cluster;
    this.applications = new Applications(options.pullSeconds * 1000);
  }

  get #history(): number {
    return Math.ceil((this.#options.megabytes * 1e6) / messageBytes);
  }

  /** Fills the streams, starts the applications, and makes the first backup. */
  async begin(duplicateWindowMs: number): Promise<void> {
    await using nc = await connect({ servers: this.old.url.split(",") });
    for (const { name, prefix, replicas, isBucket } of streams) {
      const config = { name, subjects: [`${prefix}.>`], num_replicas: replicas };
      await createStream(nc, { ...config, duplicate_window: duplicateWindowMs * 1e6, ...(isBucket && bucket) });
      if (isBucket) continue;
      const subjects = [`${prefix}.history`];
      await fillStream(nc, name, { messages: this.#history, size: messageBytes, kind: "json", subjects });
      const worker = { durable_name: consumer, ack_policy: "explicit", deliver_policy: "new" };
      await jsRequest(nc, `CONSUMER.DURABLE.CREATE.${name}.${consumer}`, { stream_name: name, config: worker });
    }
    await this.old.ready();
    await this.applications.start(this.old.urls);
    await this.pointAt(this.old.urls);
    await this.relight("init");
    await this.relight("backup --site prod");
  }

  /** Sets NATS_URL and the context `sys`. */
  async pointAt(urls: readonly string[]): Promise<void> {
    this.#urls = urls;
    const contexts = join(this.#options.home, "nats", "context");
    await mkdir(contexts, { recursive: true });
    await writeFile(join(contexts, "sys.json"), JSON.stringify({ url: urls.join(","), user: "sys", password: "sys" }));
  }

  /** Runs a command, and returns its output. Throws if it ends with another exit code. */
  async relight(line: string, expectedCode = 0): Promise<string> {
    const { home, transcript } = this.#options;
    const repository = join(home, "repository");
    const variables = { NATS_URL: this.#urls.join(","), RELIGHT_REPOSITORY: repository, RELIGHT_PASSWORD: "move" };
    const began = performance.now();
    const { code, stdout, stderr } = await startRelight(home, line.split(" "), builtRelight, variables).ended;
    transcript.note(`$ relight ${line} (exit code ${code}, ${secondsSince(began).toFixed(1)} s)`, stderr + stdout);
    if (code !== expectedCode) throw new Error(`relight ${line} ended with ${code}:\n${stderr}${stdout}`);
    return stdout;
  }

  /** Measures the applications' longest waits from now until all of them work again after `act`. */
  async measure(name: string, act: () => Promise<void>): Promise<void> {
    const began = performance.now();
    await act();
    const ended = performance.now();
    const seconds = secondsSince(began);
    const all = [...this.applications.traffic];
    const idle = (): readonly string[] =>
      all
        .filter(([{ isBucket }, { published, delivered }]) =>
          [published, ...(isBucket ? [] : [delivered])].some((times) => ![...times.values()].some((at) => at > ended)),
        )
        .map(([stream]) => stream.name);
    const left = await until(
      {},
      resumeWait,
      async () => idle(),
      ({ length }) => length === 0,
    );
    if (left.length > 0) throw new Error(`after "${name}", the applications of ${left.join(" and ")} do not go on`);
    const pauses = all.map(([stream, { published, delivered }]) => ({
      stream: stream.name,
      publisher: longestGap(published, began),
      worker: stream.isBucket ? undefined : longestGap(delivered, began),
    }));
    this.phases.push({ name, seconds, pauses });
    this.#options.transcript.note(`${name}: ${JSON.stringify(pauses)}`);
  }

  /** Ends the applications, and compares what they were told with what the present servers have. */
  async findFaults(): Promise<readonly string[]> {
    await sleep(1_000);
    await this.applications.stopPublishers();
    const faults: string[] = [];
    for (const [stream, traffic] of this.applications.traffic) {
      const found = [...(await this.#faultsOfStore(stream, traffic)), ...(await faultsOfWorker(stream, traffic))];
      faults.push(...found.map((fault) => `${stream.name}: ${fault}`));
    }
    return faults;
  }

  async #faultsOfStore({ name, prefix, replicas, isBucket }: AppStream, { published }: Traffic): Promise<string[]> {
    await using nc = await connect({ servers: [...this.#urls] });
    const copies = new Map<string, number>();
    let history = 0;
    const { state, config } = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${name}`);
    const messages = await (await jetstream(nc).consumers.get(name)).consume({ max_messages: 1_000 });
    const bound = setTimeout(() => messages.stop(), resumeWait.withinMs);
    for await (const message of messages) {
      if (message.subject === `${prefix}.history`) history++;
      else copies.set(message.string(), (copies.get(message.string()) ?? 0) + 1);
      if (message.seq >= state.last_seq) break;
    }
    clearTimeout(bound);
    return counted({
      "acknowledged messages are lost": [...published.keys()].filter((text) => !copies.has(text)).length,
      "messages are stored twice": [...copies.values()].filter((count) => count > 1).length,
      "messages of the history are lost": (isBucket ? 0 : this.#history) - history,
      "replicas are missing": replicas - Number(config.num_replicas),
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.applications.stop();
  }
}

async function faultsOfWorker({ isBucket }: AppStream, traffic: Traffic): Promise<string[]> {
  if (isBucket) return [];
  const { published, delivered, redelivered } = traffic;
  const waiting = async (): Promise<number> => [...published.keys()].filter((text) => !delivered.has(text)).length;
  return counted({
    "messages never reached the worker": await until({}, resumeWait, waiting, (count) => count === 0),
    "messages came again after a confirmed acknowledgement": redelivered.confirmed,
    "messages of the history reached the worker": [...delivered.keys()].filter((text) => text.startsWith("{")).length,
  });
}

const counted = (counts: Readonly<Record<string, number>>): string[] =>
  Object.entries(counts).flatMap(([what, count]) => (count === 0 ? [] : [`${count} ${what}`]));

const secondsSince = (moment: number): number => (performance.now() - moment) / 1000;

function longestGap(times: ReadonlyMap<string, number>, since: number): number {
  const later = [since, ...[...times.values()].filter((at) => at > since)];
  return later.reduce((most, at, index) => Math.max(most, at - (later[index - 1] ?? at)), 0) / 1000;
}
