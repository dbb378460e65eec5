import { ignoring, RelightError } from "../../src/errors.ts";
import { tryDelete } from "../../src/repository/store/deletions.ts";
import type { Store, StoredObject } from "../../src/repository/store/store.ts";
import type { Clock } from "../../src/system/clock.ts";

const nameOf = (number: number): string => `leases/${String(number).padStart(12, "0")}`;
const numberOf = ({ name }: StoredObject): number => Number(name.slice("leases/".length));

/** The lease as the first release keeps it: it knows no claims, and relies on conditional writes. Do not improve it. */
export class ReleasedLease {
  readonly #store: Pick<Store, "list" | "get" | "put" | "delete" | "now">;
  readonly #holder: Uint8Array;
  readonly #clock: Clock;
  readonly waitMs = 5_000;
  #number = 0;
  #tried = 0;
  #since: number | undefined;
  #asking: Promise<boolean> | undefined;

  constructor(store: Pick<Store, "list" | "get" | "put" | "delete" | "now">, holder: Uint8Array, clock: Clock) {
    this.#store = store;
    this.#holder = holder;
    this.#clock = clock;
  }

  async ask(): Promise<boolean> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
    return await this.#asking;
  }

  async confirm(): Promise<void> {
    for (let attempt = 0; attempt < 3 && this.#since !== undefined; attempt++) {
      if (this.#clock.now() - this.#since < 15_000) return;
      await this.ask();
    }
    throw new RelightError("LEASE_LOST", "another agent works on this repository now");
  }

  async holder(): Promise<undefined> {}

  async release(): Promise<void> {
    await this.#asking?.catch(() => {});
    if (this.#since === undefined) return;
    this.#since = undefined;
    await this.#store.put(nameOf(this.#number + 1), new Uint8Array()).catch(ignoring("OBJECT_EXISTS"));
  }

  async #ask(): Promise<boolean> {
    const began = this.#clock.now();
    const found = await this.#store.list("leases/");
    const last = found.at(-1);
    if (last && last.bytes > 0 && !(await this.#isOwn(last)) && !(await this.#isOver(last))) return this.#lose();
    this.#tried = last === undefined ? 1 : numberOf(last) + 1;
    const written = this.#store.put(nameOf(this.#tried), this.#holder);
    if (!(await written.then(() => true, ignoring("OBJECT_EXISTS")))) return this.#lose();
    this.#number = this.#tried;
    this.#since = began;
    for (const { name, modified } of found) {
      if (Number(last?.modified) - Number(modified) > 20_000) await tryDelete(this.#store, name);
    }
    return true;
  }

  #lose(): false {
    this.#since = undefined;
    return false;
  }

  async #isOwn(last: StoredObject): Promise<boolean> {
    if (numberOf(last) === this.#number) return true;
    return numberOf(last) === this.#tried && Buffer.from(await this.#store.get(last.name)).equals(this.#holder);
  }

  async #isOver({ modified }: StoredObject): Promise<boolean> {
    return Number(await this.#store.now()) - Number(modified) >= 20_000;
  }
}
