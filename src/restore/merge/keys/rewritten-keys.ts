import type { KeysPlan } from "../../plan/keys-plan.ts";

const maxNames = 100;

/**
 * Counts the keys that an undo skips because clients have changed them since the last backup before the loss. It keeps
 * only the names that sort first, so that memory does not grow with the bucket.
 */
export class RewrittenKeys {
  #count: number;
  #names: string[];

  constructor({ count, names }: NonNullable<KeysPlan["rewritten"]> = { count: 0, names: [] }) {
    this.#count = count;
    this.#names = [...names];
  }

  add(name: string): void {
    this.#count++;
    if (this.#names.push(name) > 2 * maxNames) this.#names = this.#names.sort().slice(0, maxNames);
  }

  /** The field of a plan. It is absent if there is no such key. */
  get field(): Pick<KeysPlan, "rewritten"> {
    return this.#count > 0 ? { rewritten: { count: this.#count, names: this.#names.sort().slice(0, maxNames) } } : {};
  }
}
