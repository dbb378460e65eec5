import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { MqttSite } from "../../test/support/mqtt-site.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";

const merge = ["restore", "latest", "--if-exists", "merge", "--yes"];

async function request(site: MqttSite, subject: string): Promise<void> {
  await using session = await openTestSession(site.url);
  await session.api.request(subject);
}

/** A cluster that has just started answers only once it has leaders. */
const whenLed = (site: MqttSite): Promise<void> =>
  eventually(async () => {
    await using session = await openTestSession(site.url, "2s");
    const { streams, missing } = await session.api.streams();
    assert.ok(missing.length === 0 && streams.every(({ cluster }) => !cluster || cluster.leader));
  }, 500);

async function followSteps(site: MqttSite, steps: string): Promise<void> {
  await site.restart({ mqtt: false });
  await whenLed(site);
  await site.paste(3, steps);
  // A restart could otherwise elect a replica that lacks restored messages.
  await site.awaitReplicas();
  await site.restart();
  await whenLed(site);
  assert.match(await site.relight(0, "undo"), /Nothing to undo/);
  await site.assertWorks();
  // The devices have acknowledged messages since the backup, so undo may be unable to rule out a purge of their queue.
  assert.match(await site.relight(0, "undo"), /^(?:Nothing to undo|No loss is recorded)/m);
  await site.relight(0, "backup");
  await site.relight(0, "status");
}

describe("the server's MQTT", () => {
  for (const [from, to, size] of [
    ["2.10", "2.10", 1],
    ["2.10", "2.15", 1],
    ["2.15", "2.14", 1],
    ["2.10", "2.10", 3],
    ["2.15", "2.15", 3],
  ] as const) {
    it(`is replaced after devices have come back first (${from} to ${to}, servers: ${size})`, async () => {
      await using site = await MqttSite.start(from, size);
      await site.fill();
      await site.relight(0, "backup");
      await site.restart({ loseDisks: true, version: to });
      await site.subscribeDevices();
      await site.relight(16, "backup");
      await followSteps(site, await site.relight(1, "undo", "$MQTT_sess"));
    });
  }

  it("needs no restart if it is restored before its first client, and passes a drill", async () => {
    await using site = await MqttSite.start("2.15");
    await site.fill();
    await site.relight(0, "backup");
    await site.relight(0, "drill", "restore");
    await site.restart({ loseDisks: true });
    await site.relight(0, "restore", "latest");
    await site.assertWorks();
  });

  for (const accident of ["DELETE.$MQTT_sess", "PURGE.$MQTT_rmsgs", "PURGE.$MQTT_msgs"]) {
    it(`is replaced as a whole after STREAM.${accident}`, async () => {
      await using site = await MqttSite.start("2.15");
      await site.fill();
      await site.relight(0, "backup");
      await request(site, `STREAM.${accident}`);
      await followSteps(site, await site.relight(1, "undo", accident.split(".")[1] as string));
    });
  }

  it("lists no loss after a cluster has gone back past a backup of an unreported purge", async () => {
    await using site = await MqttSite.start("2.14", 3);
    await site.fill();
    await site.relight(0, "backup");
    const before = new Date().toISOString();
    await request(site, "STREAM.PURGE.$MQTT_msgs");
    await site.fill();
    await site.relight(0, "backup");
    await followSteps(site, await site.relight(1, "undo", "$MQTT_msgs", "--at", before));
  });

  it("is replaced neither in part, nor under a client with a clean session", async () => {
    await using site = await MqttSite.start("2.15");
    await site.fill();
    await site.relight(0, "backup");
    const replace = (streams: string) => site.relight(1, "restore", "latest", streams, "--if-exists", "replace");
    assert.match(await replace("$MQTT_sess"), /must be restored together/);
    await using _visitor = await site.connect("visitor");
    assert.match(await replace("$MQTT_*"), /clients are connected/);
    await site.relight(0, ...merge);
  });

  it("names a consumer that has no session in the backup", async () => {
    await using site = await MqttSite.start("2.15");
    await site.fill();
    await request(site, "STREAM.PURGE.$MQTT_sess");
    await site.relight(0, "backup");
    await site.restart({ loseDisks: true });
    assert.match(await site.relight(3, "restore", "latest"), /orphaned consumers \(no MQTT session\)/);
  });
});
