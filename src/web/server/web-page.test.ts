import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { objectBytes, objectName, openShop, orders, user } from "../../../test/support/shop.ts";
import { drillRestore } from "../../drill/restore/drill-restore.ts";
import { signedReport } from "../../drill/restore/sign-report.ts";
import { isRelightError } from "../../errors.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import { leaseName } from "../../repository/leases/lease-objects.ts";
import type {
  ClusterDocument,
  DrillDocument,
  DrillsDocument,
  MessagesDocument,
  OverviewDocument,
  StreamDocument,
} from "./api.ts";

describe("the page's server", () => {
  it("shows what the repository has: streams, messages of a moment, drills and changes", async () => {
    await using story = await openShop("2.15");
    const { nc } = story.server;
    await publishAll(nc, [...orders(1, 120), user("alice", "green"), user("bob", "red")]);
    await story.backUp();
    const moment = await story.moment();
    await publishAll(nc, [...orders(121, 30), user("alice", "blue")]);
    await publishAll(nc, [{ subject: "$KV.users.bob", headers: [["KV-Operation", "DEL"]] }]);
    await story.backUp();
    const { repository } = story;
    const options = { snapshot: "latest", streams: ["ORDERS"], tool: "test", onEvent: () => {} };
    await drillRestore(repository, { ...options, signal: new AbortController().signal });

    await using page = await PageClient.ofStory(story);
    const ask = page.get.bind(page);

    const stream = "/api/streams/%24G/ORDERS";
    const { streams, headline, state } = await eventually(async () => {
      const overview = await ask<OverviewDocument>("/api/overview");
      assert.ok(overview.streams.every(({ bytes }) => bytes !== null));
      return overview;
    });
    assert.deepEqual([streams.map((one) => one.stream), state], [["KV_users", "OBJ_files", "ORDERS"], "safe"]);
    assert.equal(headline[0], "3 streams are protected.");
    assert.match(headline[1] ?? "", /^Data at risk: the last \d+ seconds? of messages\.$/);
    const { row, backups, events, kind } = await ask<StreamDocument>(stream);
    assert.deepEqual([row.messages, row.trend.at(-1), kind], [150, 150, "stream"]);
    assert.deepEqual(
      backups.map(({ messages }) => messages),
      [120, 150],
    );
    assert.deepEqual(
      events.map((event) => [event.kind, event.text]),
      [["drill", "all restored data matches the backup"]],
    );

    const newest = await ask<MessagesDocument>(`${stream}/messages?limit=20`);
    assert.deepEqual([newest.messages[0]?.text, newest.messages[0]?.headers], ["order 150", [["Order", "150"]]]);
    const older = await ask<MessagesDocument>(
      `${stream}/messages?at=${moment}&subject=orders.eu&before=${newest.next}`,
    );
    assert.deepEqual([older.messages[0]?.text, older.messages.length, older.next], ["order 119", 50, 21]);
    const users = async (query: string): Promise<unknown> => {
      const { messages } = await ask<MessagesDocument>(`/api/streams/%24G/KV_users/messages${query}`);
      return messages.map(({ name, text }) => `${name}: ${text}`);
    };
    assert.deepEqual([await users(""), await users(`?at=${moment}`)], [["alice: blue"], ["bob: red", "alice: green"]]);
    const files = await ask<MessagesDocument>("/api/streams/%24G/OBJ_files/messages");
    assert.deepEqual([files.messages[0]?.name, files.messages[0]?.bytes], [objectName, objectBytes.length]);

    const [drilled] = (await ask<DrillsDocument>("/api/drills")).drills;
    const { results, passed, signature } = await ask<DrillDocument>(`/api/drills/${drilled?.id}`);
    assert.deepEqual([passed, results[0]?.stream, results[0]?.text], [true, "$G/ORDERS", "identical"]);

    assert.equal((await signedReport(repository, signature)).id, drilled?.id);
    const forged = signature.replace(/.$/, (last) => (last === "0" ? "1" : "0"));
    await assert.rejects(signedReport(repository, forged), (error) => isRelightError(error, "SIGNATURE_WRONG"));

    const { servers, plan } = await ask<ClusterDocument>("/api/cluster");
    assert.deepEqual([servers.map((one) => one.state), plan], [["safe"], null]);

    const wrong = await ask<{ code: string }>(`${stream}/messages?at=teatime`, 400);
    const missing = await ask<{ code: string }>("/api/streams/%24G/NONE/messages", 404);
    assert.deepEqual([wrong.code, missing.code], ["USAGE", "STREAM_NOT_FOUND"]);

    const { body } = await page.fetch("/api/events");
    const reader = (body as ReadableStream<Uint8Array>).getReader();
    await publishAll(nc, orders(151, 1));
    await story.backUp();
    let text: string;
    do text = Buffer.from((await reader.read()).value ?? []).toString();
    while (text === "event: heartbeat\ndata: {}\n\n");
    assert.match(text, /^event: overview\n/m);
    assert.equal((await ask<OverviewDocument>("/api/overview")).streams[2]?.messages, 151);
  });

  it("says that the agent has stopped, if no agent serves it", async () => {
    const scene = new MergeScene();
    await scene.backUp();
    const { repository } = scene;
    const targets = { accounts: [], streams: null, exclude: [], exceptions: [], loseAtMostMs: 900_000 };
    await reportOf(repository, "targets", {
      ...targets,
      backWithinMs: null,
      verifiedWithinMs: null,
      provenWithinMs: null,
    });
    await using page = await PageClient.open(repository, {});
    const notices = async (): Promise<string> =>
      (await page.get<OverviewDocument>("/api/overview")).notices.map(({ title }) => title).join();
    await repository.store.put(leaseName(1), Buffer.from("held"));
    assert.equal(await notices(), "");
    // An agent releases its lease with an empty object.
    await repository.store.put(leaseName(2), Buffer.alloc(0));
    assert.match(await notices(), /^The agent is not running\. It was last seen at /);
  });
});
