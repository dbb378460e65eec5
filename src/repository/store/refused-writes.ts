import { isRelightError, type RelightError } from "../../errors.ts";

/** Stores have no common code for "full", so every failure of the store may be that. */
const isStoreFailure = (error: unknown): error is RelightError =>
  isRelightError(error, "STORE_FAILED", "STORE_DENIED", "FILE_SYSTEM");

/**
 * Defers the failure of a write until the end of a run. A full store refuses writes, but still deletes objects and renews
 * locks, and only deletions make room.
 */
export class RefusedWrites {
  #first: RelightError | undefined;

  /** The run must report it. */
  get first(): RelightError | undefined {
    return this.#first;
  }

  /** Returns whether the step succeeded. Throws errors that are not the store's. */
  async attempt(step: () => Promise<unknown>): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      if (!isStoreFailure(error)) throw error;
      this.#first ??= error;
      return false;
    }
  }

  throwFirst(): void {
    if (this.#first) throw this.#first;
  }
}

/** For `catch`: after a failure of the store, does the work that may still make room. Then throws the first error. */
export const stillDoing =
  (work: () => Promise<unknown>) =>
  async (error: unknown): Promise<never> => {
    if (isStoreFailure(error)) await new RefusedWrites().attempt(work);
    throw error;
  };
