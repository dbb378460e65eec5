import { RelightError } from "../../errors.ts";
import { guardedStore } from "./guarded-store.ts";
import type { Store } from "./store.ts";

/** Wraps a store so that it never writes. It uses the local clock, because reading a store's clock takes a write. */
export function readOnlyStore(store: Store): Store {
  const refuse = async (name: string): Promise<never> => {
    throw new RelightError("STORE_DENIED", `${store.address}/${name} cannot be changed: this command only reads`);
  };
  return { ...guardedStore(store, refuse), now: async () => new Date() };
}
