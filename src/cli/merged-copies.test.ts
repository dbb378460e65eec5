import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CopiedOrders, numbered } from "../../test/support/copied-orders.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { testedCases } from "../../test/support/tested-versions.ts";

const streams = { ORDERS: {}, STANDBY: { mirror: { name: "ORDERS" } }, TOTALS: { sources: [{ name: "ORDERS" }] } };

/** Publishes until it is stopped, and returns what was acknowledged. */
function keepPublishing({ session: { api } }: CopiedOrders): () => Promise<string[]> {
  const acknowledged: string[] = [];
  let isRunning = true;
  const running = (async (): Promise<void> => {
    for (let number = 1; isRunning; number++, await sleep(10)) {
      const answer = await api.connection.request("ORDERS.a", `running ${number}`, { timeout: 20_000 }).catch(() => {});
      if (answer?.json<{ seq?: number }>().seq) acknowledged.push(`running ${number}`);
    }
  })();
  return async () => {
    isRunning = false;
    await running;
    return acknowledged;
  };
}

/** The server, the source, and the stream and event at which the command is killed. */
const kills = testedCases<readonly [string, 1 | 3, "repository" | "directory", string, string]>(
  [["2.15", 1, "repository", "TOTALS", "finishing"]],
  ["2.10", 1, "repository", "ORDERS", "blocking"],
  ["2.14", 1, "directory", "ORDERS", "opened"],
  ["2.15", 1, "repository", "ORDERS", "finishing"],
  ["2.14", 1, "repository", "ORDERS", "opened"],
  ["2.15", 3, "repository", "ORDERS", "opened"],
);

describe("an origin and its copies that were all created again", { concurrency: 2 }, () => {
  for (const [version, replicas, from, stream, kind] of kills) {
    it(`have each message once after a kill at "${kind}" of ${stream}: ${version}, R${replicas}, from a ${from}`, async () => {
      await using site = await CopiedOrders.start(version, replicas);
      const fill = async (payloads: readonly string[]): Promise<void> => {
        for (const [name, config] of Object.entries(streams)) await site.create(name, config);
        await site.publish("ORDERS.a", payloads);
        for (const name of Object.keys(streams)) await site.holds(name, payloads);
      };
      const old = numbered("old", 20);
      const fresh = numbered("new", 15);
      const directory = join(site.home, "all");
      await fill(old);
      await site.backUp();
      if (from === "directory") await startRelight(site.home, ["account", "backup", directory, "-s", site.url]).ended;
      for (const name of Object.keys(streams).reverse()) await site.session.api.deleteStream(name);
      await fill(fresh);
      await site.backUp();

      const source =
        from === "directory"
          ? ["account", "restore", directory]
          : ["restore", "latest", "-r", site.repository.store.address];
      const args = [...source, "--if-exists", "merge", "--yes", "--json", "-s", site.url];
      const stop = keepPublishing(site);
      const first = startRelight(site.home, args);
      first.child.stdout?.on("data", (data) => {
        const isMeant = (line: string): boolean => line.includes(`"${kind}"`) && line.includes(`"stream":"${stream}"`);
        if (String(data).split("\n").some(isMeant)) first.child.kill("SIGKILL");
      });
      const killed = await first.ended;
      const second = await startRelight(site.home, args).ended;
      const acknowledged = await stop();
      assert.equal(killed.signal, "SIGKILL", killed.stdout + killed.stderr);
      assert.equal(
        second.code,
        0,
        second.stdout
          .split("\n")
          .filter((line) => line.includes('"error"'))
          .join("\n") + second.stderr,
      );
      await site.publish("ORDERS.a", ["last"]);
      for (const name of Object.keys(streams)) await site.holds(name, [...old, ...fresh, ...acknowledged, "last"]);
    });
  }
});
