import { RelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { directGet } from "./direct-get.ts";
import { type Fetched, type ReplicaAccess, UnreadableReplica } from "./replica-access.ts";

export interface DirectReadsOptions {
  readonly api: JetStreamApi;
  readonly stream: string;
  /** The number of the stream's replicas. */
  readonly replicas: number;
  /** A request ends after this much silence, in ms. Default: 5000. */
  readonly silenceMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The most requests until the wanted server answers, for each replica. The chance of a failure is 1 in 100,000. */
const triesPerReplica = 12;
const silencesBorne = 2;

/**
 * Reads a stream's replicas by direct gets. Any replica may answer, so requests are repeated until the wanted one does.
 * Answers of the others are kept for their own readers. Sends one request at a time.
 */
export class DirectReads {
  readonly #options: DirectReadsOptions;
  /** The last answer of each server, with its request. */
  readonly #kept = new Map<string, { readonly question: string; readonly fetched: Fetched }>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(options: DirectReadsOptions) {
    this.#options = options;
  }

  /** Opens the replica on a server. */
  open(server: string): ReplicaAccess {
    const renew = async (): Promise<void> => {
      this.#kept.delete(server);
    };
    const fetch = (from: number, batch: number): Promise<Fetched> => {
      const answer = this.#turn.then(() => this.#draw(server, from, batch));
      this.#turn = answer.catch(() => {});
      return answer;
    };
    return { fetch, renew, [Symbol.asyncDispose]: renew };
  }

  async #draw(wanted: string, from: number, batch: number): Promise<Fetched> {
    const { api, stream, replicas, signal, silenceMs = 5_000 } = this.#options;
    const question = `${from} ${batch}`;
    const others = new Set<string>();
    let silences = 0;
    for (let attempt = 0; attempt < triesPerReplica * replicas; attempt++) {
      const kept = this.#kept.get(wanted);
      this.#kept.delete(wanted);
      if (kept?.question === question) return kept.fetched;
      const { server, fetched } = await directGet({ api, stream, from, batch, silenceMs, signal });
      if (signal?.aborted) throw new RelightError("CANCELLED", `reading "${stream}" was cancelled`);
      if (server === wanted) return fetched;
      // It is not known which server was silent.
      if (fetched.end === "silent" && ++silences > silencesBorne) return fetched;
      if (server !== null) this.#kept.set(server, { question, fetched });
      others.add(server ?? "an unknown server");
    }
    throw new UnreadableReplica("missed", `it answered no direct get; these did: ${[...others].sort().join(", ")}`);
  }
}
