// Loaded into each measured process. It says at the end what the process has used. It is plain JavaScript, because
// loading TypeScript would add to the cost of every shard.
import { subscribe } from "node:diagnostics_channel";
import { writeSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  const requests = { reads: 0, writes: 0 };
  subscribe("relight:request", ({ peer, request }) => {
    // The store is a directory. Buckets charge for a listing as for a write.
    if (peer.startsWith("/")) requests[request.startsWith("get ") ? "reads" : "writes"]++;
  });
  process.on("exit", () => {
    const { user, system } = process.cpuUsage();
    writeSync(2, `\nused ${JSON.stringify({ cpu: (user + system) / 1e6, ...requests })}\n`);
  });
}
