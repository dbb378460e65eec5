// Loaded into each measured process. It says at the end what the process has used.
import { writeSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

const requests = { reads: 0, writes: 0 };

/** It works only with the sources: the built program has its own copy of the class. */
async function countRequests(): Promise<void> {
  const { DiskStore } = await import("../../src/repository/store/disk/disk-store.ts");
  const methods = DiskStore.prototype as unknown as Record<string, (...given: unknown[]) => unknown>;
  for (const name of ["get", "list", "listEnds", "lookUp", "now", "put", "delete"]) {
    const method = methods[name];
    if (method === undefined) continue;
    methods[name] = function (...given) {
      // Buckets charge for a listing as for a write.
      requests[name === "get" ? "reads" : "writes"]++;
      return method.apply(this, given);
    };
  }
}

if (isMainThread) {
  if (process.env.BENCH_COUNTS_REQUESTS) await countRequests();
  process.on("exit", () => {
    const { user, system } = process.cpuUsage();
    writeSync(2, `\nused ${JSON.stringify({ cpu: (user + system) / 1e6, ...requests })}\n`);
  });
}
