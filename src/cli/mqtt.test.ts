import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MqttSite } from "../../test/support/mqtt-site.ts";

describe("the server's MQTT", () => {
  it("MQ-3: works again after a lost disk, by the steps that the refused merge prints (2.15)", async () => {
    await using site = await MqttSite.start("2.15");
    const merge = ["restore", "latest", "--if-exists", "merge", "--yes"];
    await site.fill();
    {
      await using visitor = await site.connect("visitor");
      await visitor.subscribe("news", 1);
      await site.relight(0, "backup");
    }
    assert.match(await site.relight(0, ...merge), /"\$MQTT_sess" \(already exists\)/);
    await site.relight(0, "backup");
    assert.doesNotMatch(await site.relight(0, "undo"), /MQTT/);

    await site.restart({ loseDisks: true });
    // The new streams get further than the old ones were.
    for (let round = 0; round < 3; round++) await site.fill();
    // From now on, `latest` is a backup of the new streams.
    await site.relight(16, "backup");
    const steps = await site.relight(1, ...merge);
    await site.restart({ mqtt: false });
    const keptAway = Math.floor(Date.now() / 1_000) * 1_000;
    const result = await site.paste(3, steps);
    assert.match(result, /Action required: .*MQTT will not work until you restart the server/);
    const [, until] =
      /\$MQTT_msgs[^:]*: messages written between the backup and the restore, .*(?: to|\(around|\(up to) (.*)\)/.exec(
        result,
      ) ?? [];
    assert.ok(Date.parse(until ?? "") >= keptAway, `MQ-9: ${result}`);
    await site.restart();
    assert.doesNotMatch(await site.relight(0, "undo"), /MQTT/);
    await site.assertWorks();
    await site.relight(0, "backup");
    await site.relight(0, "status");
  });

  it("MQ-10: drops no new message if the backup of $MQTT_qos2in is the earlier one", async () => {
    await using site = await MqttSite.start("2.15");
    await site.subscribeDevices();
    await site.relight(0, "backup");
    await site.fill();
    await site.relight(0, "backup", "$MQTT_msgs", "$MQTT_rmsgs", "$MQTT_sess");
    await site.restart({ loseDisks: true });
    await site.relight(0, "restore", "latest");
    await site.assertWorks();
  });
});
