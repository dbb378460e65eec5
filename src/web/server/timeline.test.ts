import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import { restoreDrill } from "../../maintenance/overview/restore-drill-report.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { RestorePlanDocument, StreamDocument } from "./api.ts";
import { StreamHistories } from "./stream-histories.ts";

describe("the page of a stream", () => {
  // Only 2.9 does not name the account.
  const [version, account] = isLong ? ["2.9", ""] : ["2.10", "$G"];

  it(`shows deletions, purges, past alarms and failed drills, for the account "${account}"`, async () => {
    await using story = await RepositoryStory.start(version);
    const { repository, server } = story;
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 20);
    await story.backUp();
    await server.session.api.request("STREAM.MSG.DELETE.ORDERS", { seq: 3 });
    await story.backUp();
    const { snapshot } = await story.backUp();
    await server.session.api.request("STREAM.PURGE.ORDERS", {});
    await story.publish("ORDERS", 30);
    await story.backUp();
    const since = await story.moment();
    const ended = [
      { id: "1", kind: "no-backup", account, stream: null, until: null, text: "", hint: "", since },
    ] as const;
    await reportOf(repository, "alarms", { lasting: [], ended });
    await writeReport(repository, restoreDrill, {
      streams: [{ account, stream: "ORDERS", differences: ["a gap"] }],
    });

    await using page = await PageClient.ofStory(story);
    const { events } = await eventually(async () => {
      const document = await page.get<StreamDocument>(`/api/streams/${encodeURIComponent(account)}/ORDERS`);
      assert.equal(document.backups.length, 3);
      return document;
    });
    assert.deepEqual(events.map(({ kind }) => kind).sort(), ["alarm", "deleted", "failed-drill", "purge"]);
    const { before } = events.find(({ kind }) => kind === "purge") ?? {};
    assert.equal(before, snapshot.streams[0]?.takenAt, "the last backup before the purge, which found no change");
    const request = { account, stream: "ORDERS", at: since, as: "COPY" };
    const { steps } = await page.post<RestorePlanDocument>("/api/restore/plan", request);
    const step = `Create COPY${account && ` in account ${account}`}, and restore 30 messages`;
    assert.equal(steps[0]?.slice(0, step.length), step);
  });

  it("forgets the backups that retention has deleted", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    const histories = new StreamHistories(story.repository);
    const backUp = async (count: number): Promise<void> => {
      await story.publish("ORDERS", count);
      await story.backUp();
      await histories.update(new AbortController().signal);
    };
    for (const count of [1, 1, 0]) await backUp(count);
    await story.forgetAll();
    await backUp(1);
    assert.deepEqual(
      histories.pointsOf("$G/ORDERS").map(({ messages }) => messages),
      [2, 3],
    );
  });
});
