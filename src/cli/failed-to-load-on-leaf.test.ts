import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

const accounts = `system_account: SYS, accounts {
  APP { jetstream: enabled, users: [{ user: app, password: app }] }
  SYS { users: [{ user: sys, password: sys }] }
}`;

const urlOf = (port: number | undefined): string => `nats://app:app@127.0.0.1:${port}`;
const warning = /may have failed to load/;

describe("a stream that failed to load on a leaf node without the system account", () => {
  it("gets a warning that outlasts backups", () =>
    inTemporaryDirectory(async (home) => {
      const [leafPort] = await freePorts(1);
      const start = (domain: string, leafnodes: string): Promise<LocalServer> =>
        LocalServer.start({ version: "2.12", name: domain, domain, config: `${accounts}\nleafnodes { ${leafnodes} }` });
      await using hub = await start("hub", `listen: "127.0.0.1:${leafPort}"`);
      await using leaf = await start("edge", `remotes: [{ account: APP, url: "${urlOf(leafPort)}" }]`);
      await using atHub = await openTestSession(urlOf(hub.port));
      const requestLeaf = (subject: string) =>
        atHub.api.connection.request(`$JS.edge.API.${subject}`, "", { timeout: 10_000 });
      await createStream(atHub.api.connection, { name: "ORDERS", subjects: ["hub"] });
      {
        await using atLeaf = await openTestSession(urlOf(leaf.port));
        for (const name of ["ORDERS", "OTHER"]) {
          await createStream(atLeaf.api.connection, { name, subjects: [name] });
          await publishAll(atLeaf.api.connection, [{ subject: name, payload: "old" }]);
        }
      }
      const hubContext = join(home, "hub.json");
      const leafContext = join(home, "edge.json");
      await writeFile(hubContext, JSON.stringify({ url: hub.url, user: "app", password: "app" }));
      await writeFile(leafContext, JSON.stringify({ url: leaf.url, user: "app", password: "app" }));
      const relight = async (code: number, ...args: string[]): Promise<string> => {
        const run = await runRelight(home, [...args, "-r", join(home, "repository")]);
        assert.equal(run.code, code, run.stdout + run.stderr);
        return (run.stdout + run.stderr).replace(/\s+/g, " ");
      };
      const backup = ["backup", "--context", hubContext, "--account-context", leafContext];
      const system = ["--system-context", join(home, "sys.json")];
      await writeFile(join(home, "sys.json"), JSON.stringify({ url: hub.url, user: "sys", password: "sys" }));
      const direct = ["--context", leafContext];
      const throughHub = ["--context", hubContext, "--js-domain", "edge"];
      await relight(0, "init", "--no-encryption");
      await relight(0, ...backup);
      await eventually(() => requestLeaf("INFO"));
      await requestLeaf("STREAM.DELETE.OTHER");
      assert.doesNotMatch(await relight(16, ...backup), warning);

      await leaf.terminate("SIGTERM");
      await eventually(() => assert.rejects(requestLeaf("INFO")));
      assert.match(await relight(14, "undo", "ORDERS", ...throughHub), /domain "edge" .* leaf node connection/);
      const allAccounts = ["--all-accounts", "--context", hubContext, ...system];
      assert.match(await relight(3, "backup", ...allAccounts), /--exclude '\*@edge\/\*'/);
      const list = await relight(3, "undo", ...allAccounts);
      assert.match(list, /The check is incomplete/);
      assert.doesNotMatch(list, /Nothing to undo|No loss is recorded/);

      await writeFile(join(leaf.storeDirectory, "jetstream/APP/streams/ORDERS/meta.inf"), "");
      await leaf.launch();
      await eventually(() => requestLeaf("INFO"));

      assert.match(await relight(0, "undo", "--dry-run", "ORDERS", ...throughHub), warning);
      assert.match(await relight(16, ...backup), warning);
      assert.match(await relight(0, "undo", "--dry-run", "ORDERS", ...throughHub), warning);
      assert.match(
        await relight(0, "undo", "--dry-run", "ORDERS", "--at", new Date().toISOString(), ...direct),
        warning,
      );
      const plan = await relight(0, "undo", "--dry-run", "ORDERS", ...direct, ...system);
      assert.match(plan, warning);
      assert.match(plan, /the system account cannot reach the stream's server/);
      assert.match(await relight(0, "undo", "OTHER", ...direct), /OTHER was deleted/);

      await using atLeaf = await openTestSession(urlOf(leaf.port));
      assert.equal(await atLeaf.api.findStream("ORDERS"), undefined);
      assert.match(await relight(0, "undo", "ORDERS", ...direct), warning, "a script needs no --yes");
      assert.equal((await atLeaf.api.streamInfo("ORDERS")).state.messages, 1);
      assert.equal((await atHub.api.streamInfo("ORDERS")).state.messages, 0);

      // The recorded deletion of OTHER was undone, so it does not explain a second disappearance.
      await leaf.terminate("SIGTERM");
      await writeFile(join(leaf.storeDirectory, "jetstream/APP/streams/OTHER/meta.inf"), "");
      await leaf.launch();
      assert.match(await relight(0, "undo", "--dry-run", "OTHER", ...direct), warning);
    }));
});
