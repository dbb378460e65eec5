import type { Socket } from "node:net";

/** The direction of bytes through a proxy. */
export type Direction = "toServer" | "toClient";

/** The state of a proxy's traffic in one direction. Its connections share it, like a network link. */
export interface Link {
  /** The delay of every byte. */
  delayMs: number;
  /** Infinity means no limit. */
  bytesPerSecond: number;
  stalled: boolean;
  /** Bytes forwarded so far. */
  bytes: number;
  /** When the link will have sent everything that it was given, by performance.now(). */
  freeAt: number;
  /** The action after `left` more bytes were forwarded. */
  trip: { left: number; readonly act: () => void } | undefined;
}

/** A link without a delay or a limit by default. */
export function newLink(delayMs = 0, bytesPerSecond = Number.POSITIVE_INFINITY): Link {
  return { delayMs, bytesPerSecond, stalled: false, bytes: 0, freeAt: 0, trip: undefined };
}

/** Data in transit: bytes, or the end of the stream. */
interface Parcel {
  readonly dueAt: number;
  readonly bytes: Buffer | undefined;
}

/**
 * One direction of a proxied connection. Bytes enter at once and leave later, in order. A delay does not lower the
 * throughput, because many bytes can be in transit, up to a limit for the memory.
 */
export class ProxyLine {
  readonly #source: Socket;
  readonly #target: Socket;
  readonly #link: Link;
  readonly #capacity: number;
  #parcels: Parcel[] = [];
  #underWay = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(source: Socket, target: Socket, link: Link) {
    this.#source = source;
    this.#target = target;
    this.#link = link;
    const limited = Number.isFinite(link.bytesPerSecond);
    // A limited link holds the bytes in transit and a small buffer. With a larger one, the sender would see a fast
    // link.
    const product = (link.bytesPerSecond * link.delayMs) / 1000;
    if (limited) this.#capacity = product + 128 * 1024;
    else this.#capacity = link.delayMs > 0 ? 128 * 2 ** 20 : 2 ** 20;
    source.on("data", (bytes: Buffer) => this.#enter(bytes));
    source.on("end", () => this.#enqueue(undefined));
    target.on("drain", () => this.pump());
    target.on("close", () => clearTimeout(this.#timer));
  }

  #enter(bytes: Buffer): void {
    const { bytesPerSecond } = this.#link;
    // Small pieces, about 100 a second, keep a slow link steady.
    const piece = Number.isFinite(bytesPerSecond) ? Math.max(512, Math.floor(bytesPerSecond / 100)) : bytes.length;
    for (let at = 0; at < bytes.length; at += piece) this.#enqueue(bytes.subarray(at, at + piece));
    if (this.#underWay >= this.#capacity) this.#source.pause();
  }

  #enqueue(bytes: Buffer | undefined): void {
    const link = this.#link;
    const length = bytes?.length ?? 0;
    const begins = Math.max(performance.now(), link.freeAt);
    link.freeAt = begins + (length / link.bytesPerSecond) * 1000;
    this.#parcels.push({ dueAt: link.freeAt + link.delayMs, bytes });
    this.#underWay += length;
    if (this.#parcels.length === 1) this.pump();
  }

  /** Forwards the bytes that are due. Called when some are due, when the target accepts more, and after a stall. */
  pump(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    let taken = 0;
    const now = performance.now();
    for (const parcel of this.#parcels) {
      if (this.#link.stalled || this.#target.destroyed || this.#target.writableNeedDrain) break;
      if (parcel.dueAt > now) {
        this.#timer = setTimeout(() => this.pump(), Math.max(1, parcel.dueAt - now));
        break;
      }
      if (parcel.bytes === undefined) this.#target.end();
      else if (!this.#leave(parcel, taken)) return;
      taken++;
    }
    if (taken > 0) this.#parcels = taken === this.#parcels.length ? [] : this.#parcels.slice(taken);
    if (this.#source.isPaused() && !this.#link.stalled && this.#underWay < this.#capacity / 2) this.#source.resume();
  }

  /** Returns false if a trigger took over in the middle of a parcel. */
  #leave({ bytes, dueAt }: Parcel, index: number): boolean {
    const link = this.#link;
    const whole = bytes as Buffer;
    const trip = link.trip;
    const tripped = trip !== undefined && whole.length >= trip.left;
    const now = tripped ? whole.subarray(0, trip.left) : whole;
    this.#underWay -= now.length;
    link.bytes += now.length;
    if (!tripped) {
      if (trip) trip.left -= now.length;
      this.#target.write(now);
      return true;
    }
    this.#parcels = this.#parcels.slice(index + 1);
    const rest = whole.subarray(now.length);
    if (rest.length > 0) this.#parcels.unshift({ dueAt, bytes: rest });
    // No other connection may reach the trigger while these bytes are being written.
    link.trip = undefined;
    link.stalled = true;
    this.#target.write(now, () => trip.act());
    return false;
  }

  /** Stops reading, so that the sender notices once the buffers between are full. */
  stall(): void {
    clearTimeout(this.#timer);
    this.#source.pause();
  }
}
