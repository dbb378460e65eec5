import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AuditScene } from "../../../test/support/audit-scene.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { auditSubject } from "../../jetstream/advisory-subjects.ts";
import { openSettingsSession } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../jetstream/session.ts";
import { findPurgeDetection } from "../../maintenance/check/check-audit.ts";
import { systemClock } from "../../system/clock.ts";

/** `app` may do everything, `backup` may not count leaf nodes, and `blind` may not request its user info either. */
const accounts = `accounts { APP { jetstream: on, users: [{ user: app, password: p },
  { user: backup, password: p, permissions: { publish: ["$JS.>", "$SYS.REQ.USER.INFO"] } },
  { user: blind, password: p, permissions: { publish: ["$JS.>"] } }] } }
  authorization { timeout: 60 }`;

const logIn = ({ url }: LocalServer, user = "app"): Promise<Session> =>
  openSettingsSession(
    resolveConnectionSettings({ context: false, timeout: "20s", server: url, user, password: "p" }, {}),
    { environment: {} },
  );

async function startHub(version: string, config = "") {
  const [port] = await freePorts(1);
  const hub = await LocalServer.start({
    version,
    config: `${accounts}\nleafnodes { listen: "127.0.0.1:${port}" }\n${config}`,
  });
  const remote = `leafnodes { remotes: [{ url: "nats://app:p@127.0.0.1:${port}", account: APP }] }`;
  const startLeaf = () => LocalServer.start({ version, config: `${accounts}\n${remote}\njetstream { domain: edge }` });
  return Object.assign(hub, { startLeaf });
}

const waitForLink = ({ api }: Session) => eventually(() => api.connection.request("$JS.edge.API.INFO"));

/** Whether anybody listens to the audit events of this session's server. */
const hasListener = ({ api }: Session): Promise<boolean> =>
  api.connection.request(auditSubject, "", { timeout: 300 }).then(
    () => true,
    (error) => !error.isNoResponders?.(),
  );

const warningCodes = (scene: AuditScene): string[] => scene.warnings.map(({ code }) => code);
const turnsOff = (scene: AuditScene) =>
  eventually(async () => assert.deepEqual(warningCodes(scene), ["PURGE_DETECTION_OFF"]));

describe("audit events and leaf nodes", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.12"))
    it(`FO-31: unsubscribes when a leaf node connects, and does not subscribe on either side, on ${version}`, async () => {
      await using stack = new AsyncDisposableStack();
      const hub = stack.use(await startHub(version));
      const [app, backup, blind] = [
        stack.use(await logIn(hub)),
        stack.use(await logIn(hub, "backup")),
        stack.use(await logIn(hub, "blind")),
      ] as const;
      const detections = (setting?: boolean) =>
        Promise.all([app, backup].map(({ api }) => findPurgeDetection(api, setting)));
      assert.deepEqual(await detections(), ["none", "unknown"]);
      const scenes: AuditScene[] = [];
      for (const session of [app, backup, blind]) scenes.push(stack.use(await AuditScene.start(session)));
      assert.ok(await hasListener(app));
      assert.deepEqual(scenes.flatMap(warningCodes), []);

      const leaf = stack.use(await hub.startLeaf());
      const atLeaf = stack.use(await logIn(leaf));
      // The link is still silent, so only probes can find it.
      for (const scene of scenes.slice(0, 2)) await turnsOff(scene);
      await eventually(async () => {
        await atLeaf.api.accountInfo();
        assert.equal(await hasListener(atLeaf), false);
      });
      for (const scene of scenes) await turnsOff(scene);

      const leafBackup = stack.use(await logIn(leaf, "backup"));
      for (const session of [app, backup, atLeaf, leafBackup]) stack.use(await AuditScene.start(session));
      assert.deepEqual([await hasListener(app), await hasListener(atLeaf)], [false, false]);
      assert.deepEqual(await detections(), ["linked", "linked"]);
      assert.deepEqual(await detections(true), ["forced-at-risk", "forced-at-risk"]);
    });

  it("subscribes if forced, and says that a purge came through a leaf node", async () => {
    await using hub = await startHub("2.15", "jetstream { domain: hub }");
    await using leaf = await hub.startLeaf();
    await using atHub = await logIn(hub);
    await using atLeaf = await logIn(leaf);
    await createStream(atHub.api.connection, { name: "JOBS", subjects: ["jobs"] });
    await fillStream(atHub.api.connection, "JOBS", { messages: 20, size: 10, kind: "random", subjects: ["jobs"] });
    await using scene = await AuditScene.start(atHub, { isForced: true });
    await eventually(() => atLeaf.api.connection.request("$JS.hub.API.STREAM.PURGE.JOBS", "", { timeout: 20_000 }));
    const [event] = await scene.recorded("JOBS");
    assert.deepEqual(event?.client, { leaf: atLeaf.api.info?.server_name });
    assert.deepEqual(scene.warnings, []);
  });
});

describe("audit events and leaf nodes in other setups", widens, () => {
  it("subscribes again after the leaf node has gone", async () => {
    await using hub = await startHub("2.15");
    await using leaf = await hub.startLeaf();
    await using app = await logIn(hub);
    await waitForLink(app);
    const clock = { ...systemClock, monotonic: () => 30 * systemClock.monotonic() };
    await using scene = await AuditScene.start(app, { clock });
    await turnsOff(scene);
    await leaf.stop();
    await eventually(async () => assert.deepEqual(scene.resumed, ["purge detection is on again in account APP"]));
    assert.ok(await hasListener(app));
  });

  for (const version of ["2.10", "2.12", "2.15"])
    it(`finds a link that ends at another server of the cluster, on ${version}`, async () => {
      const routePorts = await freePorts(2);
      const routes = routePorts.map((port) => `"nats://127.0.0.1:${port}"`).join(", ");
      const cluster = (index: number): string =>
        `server_name: n${index}\ncluster { name: east, listen: "127.0.0.1:${routePorts[index]}", routes: [${routes}] }`;
      await using near = await startHub(version, cluster(0));
      await using far = await startHub(version, cluster(1));
      await using app = await logIn(near);
      await using backup = await logIn(near, "backup");
      await eventually(() => app.api.connection.request("$JS.API.INFO"));
      const detections = () => Promise.all([app, backup].map(({ api }) => findPurgeDetection(api, undefined)));
      assert.deepEqual(await detections(), ["none", "unknown"]);
      await using _leaf = await far.startLeaf();
      await waitForLink(app);
      assert.deepEqual(await detections(), ["linked", "linked"]);
    });
});
