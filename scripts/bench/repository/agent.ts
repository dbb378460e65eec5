import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { AgentProcess } from "../../../test/support/agent-process.ts";
import { fillAccount, smallStream } from "../../../test/support/fill-account.ts";
import { usageOf } from "../measure-command.ts";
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
    await bench.relight(["init", "--no-encryption", "--repository", join(bench.scratch, "repository")]);
    const settings = [
      `server: ${server.url}`,
      "repository: repository",
      "backup: {every: 1m}",
      "drill: {every: never}",
    ];
    // The agent is always this project's build.
    process.env.RELIGHT_IS_BUILT = "1";
    await using running = new AgentProcess(bench.scratch, join(bench.scratch, "relight.yaml"), [
      ...settings,
      "listen: 0",
    ]);
    for (let minute = 0; minute < minutes; minute++) {
      await sleep(60_000);
      for (let index = minute % 20; index < bench.size; index += 20)
        connection.publish(`${smallStream(index)}.0`, "changed");
    }
    const { cpu = 0, peak = 0 } = usageOf(running.pid) ?? {};
    bench.print("processor time for each minute", cpu / minutes, "s", 6);
    bench.print("  memory", peak / 2 ** 20, "MiB", 256);
    bench.print("  backups", running.lines.filter(({ type }) => type === "backup").length, "objects");
    const others = running.lines.filter(({ type }) => ["trouble", "backup-failed", "alarm"].includes(type));
    for (const { text } of others) console.log(text);
    await connection.close();
  },
};
