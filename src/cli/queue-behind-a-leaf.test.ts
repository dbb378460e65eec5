import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

const version = "2.10";
/** Lets the JetStream API pass a leaf connection without a domain. */
const noDomain = 'default_js_domain { "$G": "" }';
const remedy = /"JOBS" may be too large to read over a leaf node connection.*max_msg_size to at most (\d+)/;

it("gives the remedy for a replicated queue that is too large for a leaf link, in `status` and in `check`", () =>
  inTemporaryDirectory(async (home) => {
    const ports = await freePorts(3);
    const listen = (name: string): string => `leafnodes { listen: "127.0.0.1:${ports[Number(name.slice(1)) - 1]}" }`;
    await using hub = await LocalCluster.start({
      version,
      node: (name) => ({ config: `${noDomain}, ${listen(name)}` }),
    });
    const config = `${noDomain}, leafnodes { remotes: [{ url: "nats://127.0.0.1:${ports[0]}" }] }`;
    await using leaf = await LocalServer.start({ version, jetStreamEnabled: false, config });
    await using atHub = await openTestSession(hub.url);
    await using atLeaf = await openTestSession(leaf.url);
    const { api } = atHub;
    await createStream(api.connection, { name: "JOBS", subjects: ["job"], retention: "workqueue" }, { replicas: 3 });
    await createConsumer(api.connection, "JOBS", { durable_name: "worker" });
    await eventually(() => atLeaf.api.streamInfo("JOBS"));
    const relight = async (code: number, ...args: string[]): Promise<string> => {
      const run = await runRelight(home, [...args, "-r", join(home, "repository")]);
      assert.equal(run.code, code, run.stdout + run.stderr);
      return (run.stdout + run.stderr).replace(/\s+/g, " ");
    };
    const server = ["--server", leaf.url];
    await relight(0, "init", "--no-encryption");
    await relight(0, "backup", ...server);
    const job = { subject: "job", payload: new Uint8Array(300_000) };
    await publishAll(api.connection, [job, job, job]);

    assert.match(await relight(1, "backup", ...server), remedy);
    assert.match(await relight(1, "check", ...server), remedy);
    const [, maxBytes] = remedy.exec(await relight(3, "status")) ?? assert.fail("the status has no remedy");

    await api.updateStream({ ...(await api.streamInfo("JOBS")).config, max_msg_size: Number(maxBytes) });
    await relight(0, "check", ...server);
    await relight(0, "backup", ...server);
    assert.doesNotMatch(await relight(0, "status"), remedy);
  }));
