import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { credsAuthenticator, type NatsConnection, nkeyAuthenticator, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { AuditScene } from "../../../test/support/audit-scene.ts";
import { AuthCallout } from "../../../test/support/auth-callout.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { makeOperatorMode } from "../../../test/support/operator-mode.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { auditSubject } from "../../jetstream/advisory-subjects.ts";
import { openSettingsSession } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../jetstream/session.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";

async function addStream(nc: NatsConnection, name: string, messages = 20, replicas = 1): Promise<void> {
  await createStream(nc, { name, subjects: [`${name}.>`] }, { replicas });
  await fillStream(nc, name, { messages, size: 10, kind: "random", subjects: [`${name}.a`] });
}

async function addAndPurge(nc: NatsConnection, name: string): Promise<void> {
  await addStream(nc, name);
  await purgeStream(nc, name);
}

const openWith = (options: Parameters<typeof resolveConnectionSettings>[0]): Promise<Session> =>
  openSettingsSession(resolveConnectionSettings({ context: false, timeout: "20s", ...options }, {}), {
    environment: {},
  });

const summary = (events: readonly AuditEvent[]): string[] =>
  events.map(({ kind, account, stream, messages }) => `${kind} ${account}/${stream} ${messages ?? ""}`.trim()).sort();

/** Publishes events of about 1 KB that are neither purges nor deletions. */
async function flood(nc: NatsConnection, events: number): Promise<void> {
  const payload = JSON.stringify({ subject: "$JS.API.CONSUMER.INFO.A.b", response: "x".repeat(1_000) });
  for (let sent = 0; sent < events; sent++) nc.publish(auditSubject, payload);
  await nc.flush();
}

describe("the audit listener", { concurrency: true }, () => {
  it("FO-27: records only large purges and deletions of covered streams that have a backup", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    await using scene = await AuditScene.start(session, {
      isCovered: ({ stream }) => stream !== "EXCLUDED",
      expectsPurges: ({ stream }) => stream.startsWith("EXPECTED"),
      hasBackup: ({ stream }) => stream !== "NEW",
    });
    for (const name of ["EXCLUDED", "EXPECTED", "EXPECTED_GONE", "NEW", "KV_conf", "OBJ_files", "JOBS"])
      await addAndPurge(nc, name);
    for (const name of ["EXCLUDED", "EXPECTED_GONE", "NEW"]) await session.api.deleteStream(name);
    await addStream(nc, "TRIMMED");
    await purgeStream(nc, "TRIMMED", { seq: 2 });
    await createStream(nc, { name: "DENIED", deny_purge: true });
    await assert.rejects(jsRequest(nc, "STREAM.PURGE.DENIED"));
    await addStream(nc, "OWN");
    const own = await session.dedicate();
    await own.request("$JS.API.STREAM.PURGE.OWN", "", { timeout: 20_000 });
    await own.close();
    await addAndPurge(nc, "LAST");
    await scene.recorded("LAST");
    assert.deepEqual(summary(await scene.stop()), ["delete $G/EXPECTED_GONE", "purge $G/JOBS 20", "purge $G/LAST 20"]);
  });

  for (const version of testedVersions(["2.10"], "2.11", "2.15"))
    it(`FO-28: stores no token on ${version}`, async () => {
      await using server = await LocalServer.start({ version, config: "authorization { timeout: 60, token: s3cret }" });
      await using session = await openWith({ server: server.url, token: "s3cret" });
      await using scene = await AuditScene.start(session);
      await addAndPurge(session.api.connection, "JOBS");
      assert.doesNotMatch(JSON.stringify(await scene.recorded("JOBS")), /s3cret|REDACTED/);
    });

  it("warns once without the permission, and leaves the connection usable", async () => {
    const config =
      'authorization { timeout: 60, users: [{ user: u, password: p, permissions: { subscribe: "_INBOX.>" } }] }';
    await using server = await LocalServer.start({ version: "2.15", config });
    await using session = await openWith({ server: server.url, user: "u", password: "p" });
    await using scene = await AuditScene.start(session);
    await addAndPurge(session.api.connection, "JOBS");
    assert.deepEqual(await scene.stop(), []);
    assert.deepEqual(
      scene.warnings.map(({ code }) => code),
      ["PERMISSION_DENIED"],
    );
  });

  it("FO-30: moves to its own connection under load, and gives that up at a connection limit", async () => {
    await using server = await LocalServer.start({ version: "2.15", config: "max_connections: 3" });
    await using app = await connect({ servers: server.url });
    await using session = await openTestSession(server.url);
    await using scene = await AuditScene.start(session);
    await flood(app, 3_000);
    await eventually(async () => {
      const before = session.api.connection.stats().inMsgs;
      await flood(app, 1);
      await session.api.connection.flush();
      assert.equal(session.api.connection.stats().inMsgs, before);
    });
    await addAndPurge(app, "BEFORE");
    await scene.recorded("BEFORE");
    await using _forBackup = await session.dedicate().then((wire) => ({ [Symbol.asyncDispose]: () => wire.close() }));
    await addAndPurge(app, "AFTER");
    assert.deepEqual(summary(await scene.recorded("AFTER")), ["purge $G/AFTER 20", "purge $G/BEFORE 20"]);
  });
});

describe("the audit listener in other setups", widens, () => {
  it("pauses on a link that cannot carry the events, and API requests still succeed", async () => {
    await using story = await StoryServer.start("2.15");
    const { session } = await story.through({ bytesPerSecond: 200_000 }, "10s");
    await using scene = await AuditScene.start(session);
    for (let round = 0; round < 300 && scene.warnings.length === 0; round++) {
      await flood(story.nc, 40);
      await sleep(100);
    }
    assert.match(scene.warnings[0]?.message ?? "", /purge detection paused/);
    await session.api.accountInfo();
    assert.equal(story.nc.isClosed() || session.api.connection.isClosed(), false);
  });

  it("listens again after a restart of the server", async () => {
    await using story = await StoryServer.start("2.15");
    await using scene = await AuditScene.start(story.session);
    await story.server.restart();
    await eventually(() => story.nc.request("$JS.API.INFO"));
    await addAndPurge(story.nc, "JOBS");
    await scene.recorded("JOBS");
  });

  for (const version of ["2.10", "2.15"]) {
    it(`records purges and deletions in a cluster of ${version}`, async () => {
      await using story = await StoryCluster.start(version);
      const { api } = story.session;
      await using scene = await AuditScene.start(story.session);
      for (const [name, replicas] of [
        ["ONE", 1],
        ["THREE", 3],
        ["GONE", 3],
      ] as const)
        await addStream(api.connection, name, 20, replicas);
      for (const name of ["ONE", "THREE"]) await purgeStream(api.connection, name);
      await api.deleteStream("GONE");
      for (const name of ["ONE", "THREE", "GONE"]) await scene.recorded(name);
      assert.deepEqual(summary(await scene.stop()), ["delete APP/GONE", "purge APP/ONE 20", "purge APP/THREE 20"]);
    });

    it(`names JWT and nkey users on ${version}`, async () => {
      const operator = makeOperatorMode();
      const { jwt, seed, creds } = operator.user();
      await using jwtServer = await LocalServer.start({ version, config: operator.config });
      await using jwtSession = await openWith({ server: jwtServer.url, jwt, seed });
      await using jwtScene = await AuditScene.start(jwtSession);
      await using bob = await connect({
        servers: jwtServer.url,
        authenticator: credsAuthenticator(Buffer.from(creds)),
      });
      await addAndPurge(bob, "JOBS");
      assert.equal((await jwtScene.recorded("JOBS"))[0]?.client.user, "bob");

      const key = nkeys.createUser();
      const config = `authorization { users: [{ user: u, password: p }, { nkey: ${key.getPublicKey()} }] }`;
      await using server = await LocalServer.start({ version, config });
      await using session = await openWith({ server: server.url, user: "u", password: "p" });
      await using scene = await AuditScene.start(session);
      await using app = await connect({ servers: server.url, authenticator: nkeyAuthenticator(key.getSeed()) });
      await addAndPurge(app, "JOBS");
      assert.equal((await scene.recorded("JOBS"))[0]?.client.user, key.getPublicKey());
    });

    it(`stores no token that an auth callout accepted on ${version}`, async () => {
      const issuer = nkeys.createAccount();
      const config = `accounts { AUTH { users: [{ user: auth, password: p }] }, APP { jetstream: on, users: [{ user: backup, password: p }] } }
        authorization { timeout: 60, auth_callout { issuer: ${issuer.getPublicKey()}, account: AUTH, auth_users: [auth, backup] } }`;
      await using server = await LocalServer.start({ version, config });
      const login = { user: "auth", pass: "p" };
      await using _callout = await AuthCallout.start({
        servers: server.url,
        login,
        issuer,
        place: () => ({ account: "APP" }),
      });
      await using session = await openWith({ server: server.url, user: "backup", password: "p" });
      await using scene = await AuditScene.start(session);
      await using app = await connect({ servers: server.url, token: "callout-token" });
      await addAndPurge(app, "JOBS");
      assert.doesNotMatch(JSON.stringify(await scene.recorded("JOBS")), /callout-token/);
    });

    for (const [hubDomain, leafDomain] of [["hub", "leaf"], []])
      it(`tells a leaf node's stream from the hub's, ${hubDomain ? "with" : "without"} domains, on ${version}`, async () => {
        const domain = (name?: string): string => (name ? `jetstream { domain: ${name} }` : "");
        await using hub = await LocalServer.start({
          version,
          config: `${domain(hubDomain)}\nleafnodes { listen: "127.0.0.1:-1" }`,
        });
        const address = await eventually(
          async () => /leafnode connections on (\S+)/.exec(await readFile(hub.logPath, "utf8"))?.[1] ?? assert.fail(),
        );
        const remote = `leafnodes { remotes: [{ url: "nats://${address}" }] }`;
        await using leaf = await LocalServer.start({ version, config: `${domain(leafDomain)}\n${remote}` });
        await using atHub = await openTestSession(hub.url);
        await using atLeaf = await openTestSession(leaf.url);
        await using scene = await AuditScene.start(atHub, { isForced: true });
        const heard = atHub.api.connection.subscribe(auditSubject);
        await eventually(async () => {
          await atLeaf.api.accountInfo();
          assert.ok(heard.getReceived() > 0);
        });
        await using viaHub = leafDomain ? await openWith({ server: hub.url, jsDomain: leafDomain }) : undefined;
        await using leafScene = viaHub && (await AuditScene.start(viaHub, { isForced: true }));
        await createStream(atHub.api.connection, { name: "JOBS", subjects: ["hub.jobs"] });
        await addAndPurge(atLeaf.api.connection, "JOBS");
        if (leafScene) assert.deepEqual(summary(await leafScene.recorded("JOBS")), ["purge $G@leaf/JOBS 20"]);
        await atLeaf.api.deleteStream("JOBS");
        await sleep(1_500);
        assert.deepEqual(await scene.stop(), []);
      });

    it(`ignores imported events, and records a purge through an exported API, on ${version}`, async () => {
      const config = `accounts {
        APP { jetstream: on, users: [{ user: app, password: p }], exports: [{ service: "$JS.API.>" }]
          imports: [{ stream: { account: OTHER, subject: "${auditSubject}" } }] }
        OTHER { jetstream: on, users: [{ user: other, password: p }], exports: [{ stream: "${auditSubject}" }]
          imports: [{ service: { account: APP, subject: "$JS.API.>" }, to: "APP.API.>" }] } }`;
      await using server = await LocalServer.start({ version, config });
      await using session = await openWith({ server: server.url, user: "app", password: "p" });
      await using other = await connect({ servers: server.url, user: "other", pass: "p" });
      await using scene = await AuditScene.start(session);
      for (const name of ["JOBS", "SHARED"]) await addStream(session.api.connection, name);
      await addAndPurge(other, "JOBS");
      await other.request("APP.API.STREAM.PURGE.SHARED", "", { timeout: 20_000 });
      await scene.recorded("SHARED");
      assert.deepEqual(summary(await scene.stop()), ["purge APP/SHARED 20"]);
    });
  }
});
