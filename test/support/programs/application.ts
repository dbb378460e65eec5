import { jsRequest } from "../js-request.ts";
import type { Transcript } from "../three-servers/transcript.ts";
import type { Started } from "./processes.ts";
import type { Host, Program } from "./programs.ts";

interface Consumer {
  readonly name: string;
  readonly config: { readonly filter_subject?: string };
  readonly num_pending: number;
  readonly num_ack_pending: number;
}

/** The producer and the worker of a program. Nothing restarts them but the calls here. */
export class Application {
  readonly program: Program;
  readonly host: Host;
  readonly #transcript: Transcript;
  #producer: Started | undefined;
  #worker: Started | undefined;

  constructor(program: Program, host: Host, transcript: Transcript) {
    this.program = program;
    this.host = host;
    this.#transcript = transcript;
  }

  /** Whether jobs wait in a stream while the worker is stopped. */
  get hasQueue(): boolean {
    return this.program.consumer !== undefined;
  }

  /** Does nothing if the worker was not stopped. */
  async startWorker(): Promise<void> {
    if (this.#worker) return;
    this.#transcript.note("the worker starts");
    this.#worker = this.host.processes.start("the worker", this.program.worker(this.host));
    if (this.hasQueue) await this.#worker.ready();
  }

  async stopWorker(): Promise<void> {
    await this.#worker?.stop();
    this.#worker = undefined;
  }

  async startProducer(): Promise<void> {
    this.#producer = this.host.processes.start("the producer", this.program.producer(this.host));
    await this.#producer.ready();
  }

  async stopProducer(): Promise<void> {
    await this.#producer?.stop();
  }

  /** The worker's consumer. Throws if there is none. */
  async consumer(): Promise<Consumer> {
    const { streams, consumer } = this.program;
    const { consumers } = await jsRequest<{ consumers: Consumer[] }>(this.host.nc, `CONSUMER.LIST.${streams[0]}`);
    const found = consumers.find(({ config }) => !consumer?.filter || config.filter_subject === consumer.filter);
    if (found === undefined) throw new Error(`${streams[0]} has no consumer of the worker`);
    return found;
  }

  /** Whether the server has nothing more for the worker, not even a redelivery. */
  async isIdle(): Promise<boolean> {
    if (!this.hasQueue) return true;
    const consumer = await this.consumer().catch(() => undefined);
    return consumer !== undefined && consumer.num_pending + consumer.num_ack_pending === 0;
  }
}
