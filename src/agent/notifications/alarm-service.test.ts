import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startHooks } from "../../../test/support/hook-server.ts";
import { RelightError } from "../../errors.ts";
import type { RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { AlarmService } from "./alarm-service.ts";
import { channelsOf } from "./channels.ts";
import { markTogether } from "./fold-alarms.ts";
import { alertmanagerAlerts, type SentNews, slackMessage } from "./messages.ts";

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

  it("tells an incident and its end once to a chat, a webhook and a subject", async () => {
    await using hooks = await startHooks();
    const [slack, webhook] = ["slack", "webhook"].map((path) => [{ url: `${hooks.url}/${path}`, headers: {} }]);
    const published: string[] = [];
    const publish = async (_subject: string, message: string): Promise<void> => void published.push(message);
    const service = new AlarmService(channelsOf({ slack, webhook, subject: "alarms" }, origin, publish), () => {});
    const began = Array.from({ length: 319 }, (_, index) => {
      return {
        ...alarm(`vanished S${index}`),
        code: "vanished" as const,
        account: "$G",
        stream: `S${index}`,
        incident: "one",
      };
    });
    const { lasting } = markTogether({ lasting: began, began, ended: [] });
    service.announce({ lasting, began: lasting, ended: [] });
    service.announce({ lasting: lasting.slice(1), began: [], ended: lasting.slice(0, 1) });
    service.announce({ lasting: [], began: [], ended: lasting.slice(1) });
    await service.settled();
    const got = (at: string) => hooks.calls.filter(({ path }) => path === at).map(({ body }) => JSON.parse(body));
    assert.deepEqual(
      got("/slack").map(({ text }) => /^\S+ (.*? more)/.exec(text)?.[1]),
      ["", "Resolved: "].map((over) => `${over}319 streams disappeared: S0, S1, S10 and 316 more`),
    );
    for (const messages of [got("/webhook"), published.map((message) => JSON.parse(message))]) {
      assert.deepEqual(
        messages.map((news) => [news.began.length, news.ended.length]),
        [
          [1, 0],
          [0, 1],
        ],
      );
      const [{ id, account, stream, streams, severity }] = messages[0].began;
      assert.deepEqual([account, stream, streams.length, severity], ["$G", null, 319, "critical"]);
      assert.equal(messages[1].ended[0].id, id);
    }
  });

  it("ends the alarms that 1.4.0 has sent to a program for each stream of an incident", async () => {
    const ids: string[] = [];
    const publish = async (_subject: string, message: string): Promise<void> =>
      void ids.push(...JSON.parse(message).ended.map(({ id }: RaisedAlarm) => id));
    const service = new AlarmService(channelsOf(receivers, origin, publish), () => {});
    const ended = ["A", "B"].map((id) => ({ ...alarm(id), toldAs: { id: "A and others", text: "2 streams" } }));
    service.announce({ lasting: [], began: [], ended });
    await service.settled();
    assert.deepEqual(ids, ["A", "B"]);
  });

  it("keeps a chat message under 4,000 characters", () => {
    for (const length of [30, 300, 30_000]) {
      const long = "&".repeat(length);
      const began = Array.from({ length: 99 }, (_, index) => ({ ...alarm(long), hint: `${index}${long}` }));
      const { text } = slackMessage({ began, ended: began }, { ...origin, installation: long }) as { text: string };
      assert.ok(text.length < 4_000);
      assert.match(text, /^:red_circle:.*\n\d+ more alarms not shown\n/s);
    }
  });

  for (const [what, status, refused, expected] of [
    ["sends a short form of a message that is refused, and goes on", 400, /^first/, ["1 alarm", "second"]],
    ["goes on if the short form is refused too", 400, /^first|^1 alarm/, ["second"]],
    ["gives up nothing for a receiver that is busy", 429, /^first/, []],
  ] as const) {
    it(what, async () => {
      const got: string[] = [];
      let now = 0;
      const send = async ({ began }: SentNews): Promise<void> => {
        const text = began[0]?.text ?? "";
        if (refused.test(text)) throw new RelightError("CONNECT_FAILED", "no", { context: { status } });
        got.push(text.slice(0, 7));
      };
      const service = new AlarmService(
        [{ key: "chat", name: "chat", repeats: false, send }],
        () => {},
        () => now,
      );
      for (const id of ["first", "second"]) service.announce({ lasting: [], began: [alarm(id)], ended: [] });
      for (; now < 100_000; now += 10_000) {
        service.repeat({ lasting: [] });
        await service.settled();
      }
      assert.deepEqual([got, service.unsent.chat?.length], [expected, expected.length > 0 ? undefined : 2]);
    });
  }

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
