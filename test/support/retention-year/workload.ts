import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";
import { type Outgoing, publishAll } from "../publish.ts";
import { RandomBytes } from "../random-bytes.ts";
import { createStream } from "../stream-setup.ts";

export const bucket = "KV_SETTINGS";
export const backupsPerDay = 2;

/** Messages a day, and their mean size in bytes. No payload compresses. */
const volume = {
  logs: { messages: 256, bytes: 8192 },
  ledger: { messages: 128, bytes: 2048 },
  bucket: { messages: 50, bytes: 1024 },
  tenant: { messages: 32, bytes: 2048 },
} as const;
const keyCount = 500;
/** The log keeps the messages of 7 days. */
export const logMessages = 7 * volume.logs.messages;
const daysBetweenTenants = 5;
const tenantDays = { min: 10, max: 60 };

/** The applications of the simulated site. The same seed gives the same messages. */
export class Workload {
  readonly #nc: NatsConnection;
  readonly #random: RandomBytes;
  readonly #scale: number;
  /** The day on which each tenant leaves. */
  readonly #tenants = new Map<string, number>();

  /** `scale` multiplies the size of every payload. */
  constructor(nc: NatsConnection, { seed, scale }: { readonly seed: number; readonly scale: number }) {
    this.#nc = nc;
    this.#random = new RandomBytes(seed);
    this.#scale = scale;
  }

  get streams(): readonly string[] {
    return ["LOGS_APP", "LEDGER", bucket, ...this.#tenants.keys()];
  }

  async start(): Promise<readonly Outgoing[]> {
    // The server's clock is real, so a limit on messages stands in for `max_age`.
    await createStream(this.#nc, { name: "LOGS_APP", subjects: ["logs.>"], max_msgs: logMessages });
    await createStream(this.#nc, { name: "LEDGER", subjects: ["ledger.>"] });
    const asBucket = { max_msgs_per_subject: 1, discard: "new", allow_rollup_hdrs: true, deny_delete: true } as const;
    await createStream(this.#nc, { name: bucket, subjects: ["$KV.SETTINGS.>"], allow_direct: true, ...asBucket });
    const values = Array.from({ length: keyCount }, (_, key) => this.#message(`$KV.SETTINGS.key${key}`, volume.bucket));
    await publishAll(this.#nc, values);
    return values;
  }

  /** Creates and deletes the tenants of a day. Returns those that have left. */
  async changeTenants(day: number): Promise<readonly string[]> {
    if (day % daysBetweenTenants === 0) {
      const name = `TENANT_${day / daysBetweenTenants}`;
      await createStream(this.#nc, { name, subjects: [`${name}.>`] });
      this.#tenants.set(name, day + tenantDays.min + this.#below(tenantDays.max - tenantDays.min + 1));
    }
    const leaving = [...this.#tenants].filter(([, lastDay]) => lastDay <= day).map(([name]) => name);
    for (const name of leaving) {
      await jsRequest(this.#nc, `STREAM.DELETE.${name}`);
      this.#tenants.delete(name);
    }
    return leaving;
  }

  /** Publishes what arrives between two backups. */
  async publish(): Promise<readonly Outgoing[]> {
    const batch = (kind: (typeof volume)[keyof typeof volume], subject: () => string): Outgoing[] =>
      Array.from({ length: kind.messages / backupsPerDay }, () => this.#message(subject(), kind));
    const entries = batch(volume.ledger, () => `ledger.account${this.#below(100)}`);
    const messages = [
      ...batch(volume.logs, () => `logs.service${this.#below(8)}`),
      ...entries.map((entry): Outgoing => ({ ...entry, headers: [["Entry-Id", String(this.#below(2 ** 30))]] })),
      ...batch(volume.bucket, () => `$KV.SETTINGS.key${this.#below(keyCount)}`),
      ...[...this.#tenants.keys()].flatMap((name) => batch(volume.tenant, () => `${name}.event`)),
    ];
    await publishAll(this.#nc, messages);
    return messages;
  }

  /** Returns the key. */
  async overwriteKey(): Promise<string> {
    const key = `key${this.#below(keyCount)}`;
    await publishAll(this.#nc, [{ subject: `$KV.SETTINGS.${key}`, payload: "a wrong value" }]);
    return key;
  }

  async purge(stream: string): Promise<void> {
    await jsRequest(this.#nc, `STREAM.PURGE.${stream}`);
  }

  /** Sizes vary between a half and one and a half times the mean. */
  #message(subject: string, { bytes }: { readonly bytes: number }): Outgoing {
    return { subject, payload: this.#random.next(Math.ceil(this.#scale * (bytes / 2 + this.#below(bytes)))) };
  }

  #below(limit: number): number {
    return Buffer.from(this.#random.next(4)).readUInt32LE() % limit;
  }
}
