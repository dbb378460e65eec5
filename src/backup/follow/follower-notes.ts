import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { ConfirmationWriter, type FollowerNote, renewMs } from "../../repository/log/confirmations.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Clock } from "../../system/clock.ts";
import type { Stall } from "./watchdog.ts";

/** The least time between two notes. */
const pauseMs = 3_000;

export interface NoteOptions {
  /** What this follower has in common with the one that takes its place, such as its shard. It is hashed as JSON. */
  readonly identity: unknown;
  /** Nothing else shows that it is alive, so it also writes notes while all is well. */
  readonly showsLife: boolean;
}

/** Tells other hosts, through the repository, which streams are stalled. */
export class FollowerNotes {
  readonly #writer: ConfirmationWriter;
  readonly #clock: Clock;
  readonly #id: string;
  readonly #showsLife: boolean;
  /** The stalls of the last note as JSON, and when that was written. */
  #written = { stalls: "[]", at: Number.NEGATIVE_INFINITY };
  #triedAt = Number.NEGATIVE_INFINITY;
  #writing: Promise<void> | undefined;

  constructor(repository: Repository, clock: Clock, { identity, showsLife }: NoteOptions) {
    this.#writer = new ConfirmationWriter(repository);
    this.#clock = clock;
    this.#id = createHash("sha256")
      .update(JSON.stringify([identity]))
      .digest("hex")
      .slice(0, 16);
    this.#showsLife = showsLife;
  }

  /** Call it often. `now`: by the store's clock; RFC 3339. */
  tell(stalls: readonly Stall[], now: string): void {
    if (this.#writing || this.#clock.monotonic() < this.#triedAt + pauseMs) return;
    const isOld = this.#clock.monotonic() >= this.#written.at + renewMs && (this.#showsLife || stalls.length > 0);
    if (!isOld && JSON.stringify(stalls.map(storedStall)) === this.#written.stalls) return;
    this.#writing = this.#write(stalls, now, this.#showsLife).finally(() => {
      this.#writing = undefined;
    });
  }

  /** The last note. `stalls`: what it could not store. Never rejects. */
  async end(stalls: readonly Stall[], now: string): Promise<void> {
    if (stalls.length > 0 || Number.isFinite(this.#triedAt)) await this.#write(stalls, now, false);
  }

  /** No restore needs a note, and a store that refuses one is told of elsewhere. */
  async #write(stalls: readonly Stall[], at: string, isRenewed: boolean): Promise<void> {
    this.#triedAt = this.#clock.monotonic();
    const follower = {
      id: this.#id,
      host: hostname(),
      at,
      stalls: stalls.map(storedStall),
      isRenewed,
    };
    await this.#writer.write({ streams: [], follower }, new Date(at)).then(
      () => {
        this.#written = { stalls: JSON.stringify(follower.stalls), at: this.#clock.monotonic() };
      },
      () => {},
    );
  }
}

/** An unexpected error has its stack below its first line. */
const storedStall = ({ streams, since, cause }: Stall): FollowerNote["stalls"][number] => ({
  streams,
  since,
  text: cause.message.split(/\n +at /)[0] ?? "",
  hint: cause.hint,
});
