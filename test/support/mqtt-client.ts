import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { eventually } from "./eventually.ts";

/** The packets of MQTT 3.1.1, by the upper half of their first byte. */
const Packet = { connect: 1, publish: 3, puback: 4, pubrec: 5, pubrel: 6, pubcomp: 7, subscribe: 8, suback: 9 };

const short = (value: number): Buffer => Buffer.from([value >> 8, value & 255]);
const text = (value: string): Buffer => Buffer.concat([short(Buffer.byteLength(value)), Buffer.from(value)]);

/** A client on loopback for packets of less than 128 bytes, with QoS 1 and 2. */
export class MqttClient implements AsyncDisposable {
  /** The payloads that have arrived. */
  readonly received: string[] = [];
  readonly #socket: Socket;
  readonly #answers = new Set<string>();
  #lastId = 0;

  private constructor(port: number) {
    let rest = Buffer.alloc(0);
    this.#socket = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", () => {});
    this.#socket.on("data", (data: Buffer) => {
      rest = Buffer.concat([rest, data]);
      for (; rest.length >= 2 + (rest[1] ?? 0); rest = rest.subarray(2 + rest.readUInt8(1)))
        this.#take(rest.readUInt8(0), rest.subarray(2, 2 + rest.readUInt8(1)));
    });
  }

  /** A server closes the connection while JetStream is not ready, so this tries again. */
  static connect(port: number, id: string, { clean = true } = {}): Promise<MqttClient> {
    return eventually(async () => {
      const client = new MqttClient(port);
      client.#send(Packet.connect, 0, text("MQTT"), Buffer.from([4, clean ? 2 : 0]), short(0), text(id));
      const [answer] = await Promise.race([once(client.#socket, "data"), once(client.#socket, "close")]);
      if (answer?.[3] === 0) return client;
      client.#socket.destroy();
      throw new Error(`${id} was not accepted`);
    }, 500);
  }

  async subscribe(topic: string, qos: 1 | 2): Promise<void> {
    const id = ++this.#lastId;
    this.#send(Packet.subscribe, 2, short(id), text(topic), Buffer.from([qos]));
    await this.#answer(Packet.suback, id);
  }

  async publish(topic: string, payload: string, qos: 1 | 2, { retain = false } = {}): Promise<void> {
    const id = ++this.#lastId;
    this.#send(Packet.publish, (qos << 1) | Number(retain), text(topic), short(id), Buffer.from(payload));
    await this.#answer(qos === 1 ? Packet.puback : Packet.pubcomp, id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#socket.closed) return;
    this.#socket.end(Buffer.from([0xe0, 0]));
    await new Promise((resolve) => this.#socket.once("close", resolve));
  }

  #answer(type: number, id: number): Promise<void> {
    return eventually(() => {
      if (!this.#answers.has(`${type} ${id}`)) throw new Error(`no packet of type ${type} for ${id}`);
    }, 5);
  }

  #send(type: number, flags: number, ...parts: readonly Buffer[]): void {
    const body = Buffer.concat(parts);
    this.#socket.write(Buffer.concat([Buffer.from([(type << 4) | flags, body.length]), body]));
  }

  #take(first: number, body: Buffer): void {
    const type = first >> 4;
    const qos = (first >> 1) & 3;
    if (type === Packet.publish) {
      const at = 2 + body.readUInt16BE(0);
      this.received.push(body.subarray(qos > 0 ? at + 2 : at).toString());
      if (qos > 0) this.#send(qos === 1 ? Packet.puback : Packet.pubrec, 0, body.subarray(at, at + 2));
    } else if (type === Packet.pubrec) this.#send(Packet.pubrel, 2, body);
    else if (type === Packet.pubrel) this.#send(Packet.pubcomp, 0, body);
    else this.#answers.add(`${type} ${body.readUInt16BE(0)}`);
  }
}
