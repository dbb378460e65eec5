import { resolve } from "node:path";
import type { StoreKind } from "../store-kind.ts";

export const diskKind: StoreKind = {
  scheme: undefined,
  form: "a directory",
  options: {},
  async open(address) {
    const { DiskStore } = await import("./disk-store.ts");
    return new DiskStore(resolve(address));
  },
};
