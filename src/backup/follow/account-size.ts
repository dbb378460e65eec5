import { isRelightError } from "../../errors.ts";
import type { AccountInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";

/** What a stream adds to the size of its account. */
export const streamUsageBytes = ({ config, state }: Pick<StreamInfo, "config" | "state">): number =>
  state.bytes * Math.max(1, config.num_replicas ?? 1);

/**
 * One cheap request tells that some stream has changed: the account's size is no longer what the known streams add up to.
 * That is only a trigger. An equal size proves nothing, because changes can cancel out.
 */
export class AccountSize {
  /** What the known streams did not explain at the last list. */
  #rest: string | undefined;
  /** The user may not ask, so it does not try again: the server would log each refusal. */
  #isRefused = false;
  /** False if the last request has failed. */
  isKnown = true;

  /** Undefined if the server does not say. Never rejects. */
  async ask({ api }: Session): Promise<Size | undefined> {
    if (this.#isRefused) return undefined;
    try {
      const { memory, storage, streams } = await api.request<AccountInfo>("INFO", undefined, { timeoutMs });
      this.isKnown = true;
      return { bytes: memory + storage, streams };
    } catch (error) {
      this.isKnown = false;
      this.#isRefused = isRelightError(error, "PERMISSION_DENIED");
      return undefined;
    }
  }

  /** `size` must have been asked before the list, so that a change in between is not taken for known. */
  listed(size: Size | undefined, knownBytes: number): void {
    this.#rest = size && restOf(size, knownBytes);
  }

  hasChanged(size: Size, knownBytes: number): boolean {
    return restOf(size, knownBytes) !== this.#rest;
  }
}

export interface Size {
  readonly bytes: number;
  readonly streams: number;
}

/** A list waits for the answer. */
const timeoutMs = 1_000;

const restOf = ({ bytes, streams }: Size, knownBytes: number): string => `${bytes - knownBytes} ${streams}`;
