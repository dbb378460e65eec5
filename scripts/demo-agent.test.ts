import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import type { OverviewDocument } from "../src/web/server/api.ts";
import { eventually } from "../test/support/eventually.ts";
import { inTemporaryDirectory } from "../test/support/temporary-directory.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Whether somebody listens at an address that the demo has printed. */
async function answers(address: string): Promise<boolean> {
  const socket = connect(Number(new URL(address).port), "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

it("npm run demo:agent shows its streams on a page, and leaves nothing behind", async () => {
  await inTemporaryDirectory(async (directory) => {
    const demo = spawn(process.execPath, [join(root, "scripts", "run.mjs"), "scripts/demo-agent.ts"], {
      ...{ cwd: root, env: { ...process.env, TMPDIR: directory } },
      stdio: ["ignore", "pipe", "inherit"],
      // A process group of its own, which gets Ctrl-C as from a terminal.
      detached: true,
    });
    const ended = once(demo, "exit");
    let printed = "";
    demo.stdout.setEncoding("utf8").on("data", (text: string) => {
      printed += text;
    });
    const interrupt = (): void => void process.kill(-(demo.pid as number), "SIGINT");
    try {
      const [page = "", server = ""] = await eventually(() => {
        assert.equal(demo.exitCode, null, printed);
        return [/http:\S+/, /nats:\S+/].map((address) => address.exec(printed)?.[0] ?? assert.fail(printed));
      });
      await eventually(async () => {
        const { streams } = (await (await fetch(new URL("api/overview", page))).json()) as OverviewDocument;
        assert.deepEqual(streams.map(({ stream }) => stream).sort(), ["KV_carts", "ORDERS", "PAYMENTS", "SENSORS"]);
      });
      interrupt();
      assert.deepEqual(await ended, [0, null]);
      assert.deepEqual([await answers(page), await answers(server)], [false, false]);
      assert.deepEqual(readdirSync(directory), []);
    } finally {
      if (demo.exitCode === null) interrupt();
      await ended;
    }
  });
});
