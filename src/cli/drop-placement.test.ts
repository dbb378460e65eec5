import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishOne } from "../../test/support/publish.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";

it("--drop-placement removes the backup's tags and cluster, and keeps those of --tag", async () => {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await LocalServer.start({ version: "2.15" }));
  const connection = await connect({ servers: server.url });
  stack.defer(() => connection.close());
  const placement = { cluster: "cloud", tags: ["geo:europe"] };
  await jsRequest(connection, "STREAM.CREATE.ORDERS", { name: "ORDERS", subjects: ["orders"], placement });
  await publishOne(connection, { subject: "orders", payload: "x" });
  const relight = await commandsIn(server);
  await relight(0, "backup", "-s", server.url);

  const restoredPlacement = async (...flags: string[]): Promise<unknown> => {
    await jsRequest(connection, "STREAM.DELETE.ORDERS");
    await relight(0, "restore", "latest", "ORDERS", "-s", server.url, flags);
    const { config, state } = await jsRequest<StreamInfo>(connection, "STREAM.INFO.ORDERS");
    assert.equal(state.messages, 1);
    return config.placement;
  };
  assert.deepEqual(await restoredPlacement(), placement);
  assert.equal(await restoredPlacement("--drop-placement"), undefined);
  assert.deepEqual(await restoredPlacement("--drop-placement", "--tag", "ssd"), { tags: ["ssd"] });
});

it("a dry run refuses a tag that no server has, like the restore and the undo, if the system account shows the tags", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await LocalCluster.start({ version: "2.15", tags: ["ssd"] }));
  const server = cluster.servers[0] as LocalServer;
  const connection = await connect({ servers: server.url });
  stack.defer(() => connection.close());
  await jsRequest(connection, "STREAM.CREATE.ORDERS", { name: "ORDERS", placement: { tags: ["ssd"] } });
  // The stream may be on another server, whose subscription reaches this one after the answer.
  await eventually(() => publishOne(connection, { subject: "ORDERS", payload: "x" }));
  const relight = await commandsIn(server);
  await relight(0, "backup", "-s", server.url);
  await jsRequest(connection, "STREAM.DELETE.ORDERS");

  const restore = ["restore", "latest", "ORDERS", "-s", server.url];
  const system = ["--system-user", "sys", "--system-password", "sys"];
  for (const command of [[...restore, "--dry-run"], restore, ["undo", "ORDERS", "--yes", "-s", server.url]]) {
    const { stdout, stderr } = await relight(1, command, system, "--tag", "nvme");
    assert.match(stdout + stderr, /requires 1 server with the tag nvme, but the site has 0/);
  }
  await relight(0, restore, "--dry-run", "--tag", "nvme");
  await relight(0, restore, system);
});
