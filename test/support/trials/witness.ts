import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { purgeStream } from "../stream-setup.ts";
import { addConsumer, createPlanned, publishMore, workOff } from "./fill-stream.ts";
import type { StreamRecord } from "./judge-stream.ts";
import { type Act, type Disaster, idOf, type Loss, type Round } from "./round.ts";
import { nothing, type Snapshot } from "./snapshot.ts";
import type { Teller } from "./tell-round.ts";
import type { TrialCluster } from "./trial-cluster.ts";
import { Writers } from "./writers.ts";

const lateConsumer = "late";

/** Uses the cluster like programs and operators do, and records the expected content of every stream and backup. */
export class Witness {
  readonly #round: Round;
  readonly #trial: TrialCluster;
  readonly #teller: Teller;
  readonly #published: Map<number, string>[];
  readonly #backups: Snapshot[][];
  readonly #seen: boolean[];
  /** The directories of each backup, one for each account. The newest backup is last. */
  readonly #directories: (readonly string[])[] = [];
  #sent = 0;

  constructor(round: Round, trial: TrialCluster, teller: Teller) {
    this.#round = round;
    this.#trial = trial;
    this.#teller = teller;
    this.#published = round.streams.map(() => new Map());
    this.#backups = round.streams.map(() => []);
    this.#seen = round.streams.map(() => false);
  }

  async create(): Promise<void> {
    for (const stream of this.#round.streams) {
      await createPlanned(await this.#trial.connection(stream.account), stream, this.#round.servers);
    }
  }

  async act(act: Act): Promise<void> {
    this.#teller.act(act);
    if (act.kind === "look") await this.#look();
    else if (act.kind === "back-up") await this.#backUp(act.layout);
    else if (act.kind === "publish") await this.#publish(act.stream, act.messages);
    else {
      const { stream, published } = this.#of(act.stream);
      const nc = await this.#trial.connection(stream.account);
      if (act.kind === "work") await workOff(nc, stream, act.messages);
      else if (act.kind === "consume") await addConsumer(nc, stream.name, lateConsumer);
      else {
        await purgeStream(nc, stream.name);
        published.clear();
      }
    }
  }

  #of(index: number): { readonly stream: Round["streams"][number]; readonly published: Map<number, string> } {
    const stream = this.#round.streams[index];
    const published = this.#published[index];
    if (!stream || !published) throw new RangeError(`there is no stream ${index}`);
    return { stream, published };
  }

  async #publish(index: number, messages: number): Promise<void> {
    const { stream, published } = this.#of(index);
    const more = await publishMore(await this.#trial.connection(stream.account), stream, this.#sent, messages);
    this.#sent += messages;
    for (const [sequence, message] of more) published.set(sequence, message);
  }

  async #look(): Promise<void> {
    const { text, code } = await this.#trial.relight(["cluster", "status", "--once", ...this.#trial.credentials]);
    if (code !== 0 && code !== 3) throw new Error(`cluster status ended with ${code}: ${text}`);
    for (const [index, published] of this.#published.entries()) if (published.size > 0) this.#seen[index] = true;
  }

  async #backUp(layout: "relight" | "nats"): Promise<void> {
    const given = await this.#snapshots();
    for (const [index, snapshot] of given.entries()) this.#backups[index]?.push(snapshot);
    const place = join(this.#trial.home, `backup-${this.#directories.length + 1}`);
    this.#directories.push(this.#trial.accounts.map((account) => join(place, account)));
    for (const account of this.#trial.accounts) {
      const directory = join(place, account);
      const { code, text } = await this.#trial.relight(["account", "backup", directory, "--context", account]);
      if (code !== 0) throw new Error(`account backup ended with ${code}: ${text}`);
      if (layout === "nats") for (const one of globSync(join(directory, "*/relight.json"))) rmSync(one);
    }
  }

  directories(which: Disaster["backups"]): readonly string[] {
    return which === "all" ? this.#directories.flat() : (this.#directories.at(-1) ?? []);
  }

  async #snapshots(): Promise<readonly Snapshot[]> {
    return await Promise.all(
      this.#round.streams.map(async ({ account, name }) => {
        await this.#trial.settled(account, name);
        return (await this.#trial.snapshot(account, name)) ?? nothing;
      }),
    );
  }

  /** Loses servers, and returns the content of every stream at that moment. */
  async lose(losses: readonly Loss[]): Promise<readonly StreamRecord[]> {
    const held = await this.#snapshots();
    for (const [index, snapshot] of held.entries()) this.#checkOwnMemory(index, snapshot);
    const homes = await Promise.all(this.#round.streams.map(({ account, name }) => this.#trial.homes(account, name)));
    for (const loss of losses) this.#teller.loss(loss);
    await this.#trial.lose(losses);
    return this.#round.streams.map((plan, index) => ({
      plan,
      homes: homes[index] ?? [],
      backups: [...(this.#backups[index] ?? [])],
      seen: this.#seen[index] ?? false,
      held: held[index] ?? nothing,
    }));
  }

  /** Starts programs that keep publishing to these streams. */
  async write(streams: readonly number[]): Promise<Writers> {
    const connections = streams.map(async (index) => {
      const { stream } = this.#of(index);
      this.#teller.tell(`programs go on publishing to ${idOf(stream)}`);
      return [stream, await this.#trial.connect(stream.account)] as const;
    });
    const writers = new Writers(await Promise.all(connections));
    writers.start();
    return writers;
  }

  /** The content must match what was published. Otherwise the test or the servers are wrong. */
  #checkOwnMemory(index: number, { messages }: Snapshot): void {
    const { stream, published } = this.#of(index);
    const foreign = [...messages].filter(([sequence, message]) => published.get(sequence) !== message);
    if (foreign.length > 0) throw new Error(`${stream.name} holds what nobody published: ${foreign[0]}`);
    if (stream.sort === "log" && messages.size !== published.size) {
      throw new Error(`${stream.name} holds ${messages.size} of ${published.size} messages before anything was lost`);
    }
  }

  /** After a recovery, the present state is the start of the next disaster. */
  async beginAnew(): Promise<void> {
    for (const [index, { messages }] of (await this.#snapshots()).entries()) this.#published[index] = new Map(messages);
  }
}
