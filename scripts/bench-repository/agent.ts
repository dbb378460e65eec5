import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { fillAccount, smallStream } from "../../test/support/fill-account.ts";
import type { BenchCase } from "./bench.ts";

/** An hour, unless RELIGHT_MINUTES says otherwise. */
const minutes = Number(process.env.RELIGHT_MINUTES ?? 60);

/** One stream in twenty changes each minute, and all are backed up each minute. */
export const agent: BenchCase = {
  about: `streams that an agent backs up each minute, for ${minutes} min`,
  size: 1_000,
  async run(bench) {
    await using server = await LocalServer.start({ version: "2.15" });
    const connection = await connect({ servers: server.url });
    await fillAccount(connection, { to: bench.size });
    await bench.run("init", ["init", "--no-encryption", "--repository", join(bench.scratch, "repository")]);
    const settings = [
      `server: ${server.url}`,
      "repository: repository",
      "backup: {every: 1m}",
      "drill: {every: never}",
    ];
    await using running = new AgentProcess(bench.scratch, join(bench.scratch, "relight.yaml"), [
      ...settings,
      "listen: 0",
    ]);
    for (let minute = 0; minute < minutes; minute++) {
      await sleep(60_000);
      for (let index = minute % 20; index < bench.size; index += 20)
        connection.publish(`${smallStream(index)}.0`, "changed");
    }
    const { seconds, peak } = usageOf(running.pid);
    bench.print("processor time for each minute", seconds / minutes, "s", 6);
    bench.print("  memory", peak / 2 ** 20, "MiB", 256);
    bench.print("  backups", running.lines.filter(({ type }) => type === "backup").length, "objects");
    const others = running.lines.filter(({ type }) => ["trouble", "backup-failed", "alarm"].includes(type));
    for (const { text } of others) console.log(text);
    await connection.close();
  },
};

/** Of a process on Linux. */
function usageOf(pid: number): { readonly seconds: number; readonly peak: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  const [, kibibytes] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return { seconds: (Number(fields[11]) + Number(fields[12])) / 100, peak: Number(kibibytes) * 1024 };
}
