// Loaded into each measured process. It says at the end what the process has used. It is plain JavaScript, because
// loading TypeScript would add to the cost of every shard.
import { readdirSync, writeSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  const program = new URL("../../../dist/program/", import.meta.url);
  const chunk = readdirSync(program).find((name) => /^disk-store-.*\.js$/.test(name));
  const { DiskStore } = await import(new URL(chunk, program).href);
  const requests = { reads: 0, writes: 0 };
  for (const name of ["get", "list", "listEnds", "lookUp", "now", "put", "delete"]) {
    const method = DiskStore.prototype[name];
    DiskStore.prototype[name] = function (...given) {
      // Buckets charge for a listing as for a write.
      requests[name === "get" ? "reads" : "writes"]++;
      return method.apply(this, given);
    };
  }
  process.on("exit", () => {
    const { user, system } = process.cpuUsage();
    writeSync(2, `\nused ${JSON.stringify({ cpu: (user + system) / 1e6, ...requests })}\n`);
  });
}
