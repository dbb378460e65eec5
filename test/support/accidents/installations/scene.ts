import assert from "node:assert/strict";
import { askLeader } from "../../ask-leader.ts";
import { eventually } from "../../eventually.ts";
import { jsRequest } from "../../js-request.ts";
import { publishAll } from "../../publish.ts";
import { answer, fetchMessages } from "../../pull.ts";
import type { Cell } from "./cell.ts";
import type { Installation, Subscriber, Tenant } from "./installation.ts";

export const consumerName = "worker";
/** The key that the accident "key" overwrites. Every other message of a bucket has a key of its own. */
export const overwrittenKey = "old-1";
const oldMessages = 20;
const acknowledgedMessages = 12;

/** A mirror of the victim stream, or a stream that sources it. */
export interface Copy {
  readonly tenant: Tenant;
  readonly stream: string;
  /** What it has from other sources. */
  readonly otherMessages: readonly string[];
}

/** The streams of one cell: the victim, its copies, and a decoy of the same name for every other tenant. */
export class Scene {
  readonly cell: Cell;
  readonly installation: Installation;
  readonly stream: string;
  readonly copies: Copy[] = [];
  /** The victim's messages in the first backup. */
  backedUp: readonly string[] = [];
  /** Those of them that its consumer has acknowledged. */
  acknowledged: readonly string[] = [];
  /** Undefined without a cluster. */
  homeCluster: string | undefined;
  readonly #baseName: string;

  constructor(cell: Cell, installation: Installation) {
    this.cell = cell;
    this.installation = installation;
    this.#baseName = `${cell.accident}_${cell.via}`.toUpperCase();
    this.stream = this.#isBucket ? `KV_${this.#baseName}` : this.#baseName;
  }

  get #isBucket(): boolean {
    return this.cell.accident === "key";
  }

  async create(): Promise<void> {
    const { victim, decoys, subscribers, isClustered } = this.installation;
    for (const decoy of decoys) await this.populate(decoy);
    this.backedUp = await this.populate(victim);
    this.acknowledged = this.backedUp.slice(0, acknowledgedMessages);
    if (isClustered) this.homeCluster = (await askLeader(victim.connection, this.stream)).info.cluster?.name;
    for (const subscriber of subscribers) await this.#createCopies(subscriber);
    await this.waitForCopies(this.backedUp);
  }

  /** Creates the stream with messages and a consumer that is partway through them. Returns the messages. */
  async populate(tenant: Tenant): Promise<readonly string[]> {
    await this.createStream(tenant);
    await this.createConsumer(tenant);
    const messages = await this.publish(tenant, "old", oldMessages);
    // A decoy's consumer has another position, so that moving it to the victim's position shows.
    const count = tenant === this.installation.victim ? acknowledgedMessages : acknowledgedMessages / 2;
    await answer(tenant.connection, await fetchMessages(tenant.connection, this.stream, consumerName, count));
    return messages;
  }

  /** The stream has no placement. A victim in a cluster is replicated, unless it has to be lost with one disk. */
  async createStream(tenant: Tenant): Promise<void> {
    const { isClustered, victim } = this.installation;
    const isReplicated = isClustered && tenant === victim && this.cell.accident !== "disk";
    const bucketSettings = {
      max_msgs_per_subject: 10,
      allow_rollup_hdrs: true,
      deny_delete: true,
      allow_direct: true,
      discard: "new",
    };
    await jsRequest(tenant.connection, `STREAM.CREATE.${this.stream}`, {
      name: this.stream,
      subjects: [this.#subject(tenant, ">")],
      num_replicas: isReplicated ? 3 : 1,
      ...(this.#isBucket && bucketSettings),
    });
  }

  async createConsumer({ connection }: Tenant): Promise<void> {
    const config = { durable_name: consumerName, ack_policy: "explicit" };
    const subject = `CONSUMER.DURABLE.CREATE.${this.stream}.${consumerName}`;
    await jsRequest(connection, subject, { stream_name: this.stream, config });
  }

  /** Publishes messages such as "BANK late-3", and returns them. `key` replaces the last token of their subjects. */
  async publish(tenant: Tenant, batch: string, count: number, key?: string): Promise<readonly string[]> {
    const messages = Array.from({ length: count }, (_, index) => {
      const label = `${batch}-${index + 1}`;
      return { subject: this.#subject(tenant, key ?? label), payload: `${tenant.name} ${label}` };
    });
    // In a cluster, the subscription of a new stream takes a moment to reach the publisher's server.
    await eventually(() => publishAll(tenant.connection, messages.slice(0, 1)));
    await publishAll(tenant.connection, messages.slice(1));
    return messages.map(({ payload }) => payload);
  }

  async waitForCopies(messages: readonly string[]): Promise<void> {
    for (const { tenant, stream, otherMessages } of this.copies) {
      await eventually(async () => {
        const copied = await readPayloads(tenant, stream);
        const missing = [...messages, ...otherMessages].filter((message) => !copied.includes(message));
        assert.deepEqual(missing, [], `${tenant.name}/${stream} does not copy`);
      }, 250);
    }
  }

  /** A remote source also sources the local decoy, as a hub aggregates the streams of one name. */
  async #createCopies({ tenant, external }: Subscriber): Promise<void> {
    const origin = { name: this.stream, external };
    const prefix = `${this.#baseName}_${external ? "REMOTE" : "LOCAL"}`;
    const mirror = { name: `${prefix}_MIRROR`, mirror: origin };
    const source = { name: `${prefix}_SOURCE`, sources: external ? [origin, { name: this.stream }] : [origin] };
    for (const config of [mirror, source]) await jsRequest(tenant.connection, `STREAM.CREATE.${config.name}`, config);
    this.copies.push(
      { tenant, stream: mirror.name, otherMessages: [] },
      { tenant, stream: source.name, otherMessages: external ? await readPayloads(tenant, this.stream) : [] },
    );
  }

  #subject({ subjectPrefix }: Tenant, lastToken: string): string {
    return `${this.#isBucket ? "$KV" : subjectPrefix}.${this.#baseName}.${lastToken}`;
  }
}

/** The payloads of a stream's messages, in order. */
export async function readPayloads({ connection }: Tenant, stream: string): Promise<string[]> {
  const { messages } = await askLeader(connection, stream);
  return messages.map(({ data }) => atob(data ?? ""));
}
