import fs, { mkdtemp, rm } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import type { OpenStore } from "./store-tests.ts";

/** A store in a new directory. Modes do not stop root, so a refusal is played as an append-only folder gives it. */
export const temporaryStore: OpenStore = async (refusesDeletions) => {
  const directory = await mkdtemp(join(tmpdir(), "relight-store-"));
  const { unlink } = fs;
  const use = (replacement: typeof unlink): void => {
    Object.assign(fs, { unlink: replacement });
    syncBuiltinESMExports();
  };
  const refusal = Object.assign(new Error("operation not permitted"), { code: "EPERM", errno: -constants.errno.EPERM });
  const isObject = (path: string): boolean => path.startsWith(directory) && !path.includes(".partial");
  if (refusesDeletions) use((path) => (isObject(String(path)) ? Promise.reject(refusal) : unlink(path)));
  return {
    store: new DiskStore(join(directory, "made", "when", "needed")),
    async [Symbol.asyncDispose]() {
      use(unlink);
      await rm(directory, { recursive: true, force: true });
    },
  };
};
