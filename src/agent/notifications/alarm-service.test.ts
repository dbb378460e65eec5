import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { AlarmService } from "./alarm-service.ts";
import { alertmanagerAlerts } from "./messages.ts";

const alarm = (id: string): RaisedAlarm => ({
  ...{ id, kind: "cluster", account: null, stream: null, until: null },
  ...{ text: id, cure: "", since: "2026-12-18T10:00:00.000Z" },
});
const receivers = { subject: "alarms", slack: undefined, alertmanager: undefined, webhook: undefined };

describe("the delivery of alarms", () => {
  it("keeps a bounded backlog for a receiver that is down, and loses no open alarm", async () => {
    const service = new AlarmService(
      receivers,
      () => Promise.reject(new Error("down")),
      () => {},
    );
    for (let index = 0; index < 200; index++) {
      const began = [alarm(`n${index}`)];
      service.tell({ lasting: [], began, ended: [] });
      if (index !== 7) service.tell({ lasting: [], began: [], ended: began });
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
      receivers,
      async (_, text) => void sent.push(JSON.parse(text).began.length),
      () => {},
    );
    const began = Array.from({ length: 1_200 }, (_, index) => alarm(`n${index}`));
    service.tell({ lasting: began, began, ended: [] });
    await service.settled();
    assert.deepEqual([sent, service.unsent], [[500, 500, 200], {}]);
  });

  it("gives Alertmanager different labels for different alarms of one kind", () => {
    const alerts = alertmanagerAlerts({ lasting: [alarm("n1")], began: [], ended: [alarm("n2")] }, new Date());
    const [open, ended] = alerts as readonly { readonly labels: object }[];
    assert.notDeepEqual(open?.labels, ended?.labels);
  });
});
