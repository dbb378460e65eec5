import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startHooks } from "../../../test/support/hook-server.ts";
import type { RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { AlarmService } from "./alarm-service.ts";
import { channelsOf } from "./channels.ts";
import { alertmanagerAlerts } from "./messages.ts";

const alarm = (id: string): RaisedAlarm => ({
  id,
  kind: "cluster",
  account: null,
  stream: null,
  until: null,
  text: id,
  hint: "",
  since: "2026-12-18T10:00:00.000Z",
});
const none = { subject: undefined, slack: undefined, alertmanager: undefined, webhook: undefined };
const receivers = { ...none, subject: "alarms" };
const origin = { installation: "prod", host: "here", page: "https://relight.example.com/" };

describe("the delivery of alarms", () => {
  it("keeps a bounded backlog for a receiver that is down, and loses no open alarm", async () => {
    const service = new AlarmService(
      channelsOf(receivers, origin, () => Promise.reject(new Error("down"))),
      () => {},
    );
    for (let index = 0; index < 200; index++) {
      const began = [alarm(`n${index}`)];
      service.announce({ lasting: [], began, ended: [] });
      if (index !== 7) service.announce({ lasting: [], began: [], ended: began });
    }
    await service.settled();
    const { subject: backlog = [] } = service.unsent;
    assert.ok(backlog.length <= 50);
    const open = new Set<string>();
    for (const { began, ended } of backlog) {
      for (const { id } of began) open.add(id);
      for (const { id } of ended) open.delete(id);
    }
    assert.deepEqual([...open], ["n7"]);
  });

  it("splits thousands of alarms into messages that NATS accepts", async () => {
    const sent: number[] = [];
    const service = new AlarmService(
      channelsOf(receivers, origin, async (_, text) => void sent.push(JSON.parse(text).began.length)),
      () => {},
    );
    const began = Array.from({ length: 1_200 }, (_, index) => alarm(`n${index}`));
    service.announce({ lasting: began, began, ended: [] });
    await service.settled();
    assert.deepEqual([sent, service.unsent], [[500, 500, 200], {}]);
  });

  it("repeats an end to Alertmanager for five minutes, but not once the alarm is back", async () => {
    await using hooks = await startHooks();
    let now = 0;
    const channels = channelsOf({ ...none, alertmanager: [{ url: hooks.url, headers: {} }] }, origin, assert.fail);
    const service = new AlarmService(
      channels,
      () => {},
      () => now,
    );
    service.announce({ lasting: [], began: [], ended: [alarm("over"), alarm("back")] });
    await service.settled();
    const lasting = [alarm("back")];
    service.announce({ lasting, began: lasting, ended: [] });
    const resolvedAt: Record<string, number[]> = { over: [], back: [] };
    for (hooks.calls.length = 0; now <= 600_000; now += 10_000) {
      service.repeat({ lasting });
      await service.settled();
      for (const { labels, endsAt } of hooks.calls.splice(0).flatMap(({ body }) => JSON.parse(body))) {
        if (Date.parse(endsAt) <= Date.now()) resolvedAt[labels.alarm]?.push(now / 1_000);
      }
    }
    assert.deepEqual(resolvedAt, { over: [0, 30, 60, 90, 120, 150, 180, 210, 240, 270, 300], back: [] });
  });

  it("gives Alertmanager different labels for different alarms of one kind", () => {
    const alerts = alertmanagerAlerts({ began: [alarm("n1")], ended: [alarm("n2")] }, origin, new Date());
    const [open, ended] = alerts as readonly { readonly labels: object }[];
    assert.notDeepEqual(open?.labels, ended?.labels);
  });
});
