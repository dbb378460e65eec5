import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { backupToRepository } from "./backup-to-repository.ts";

const mebibyte = 2 ** 20;

describe("the progress of a backup", () => {
  it("counts only the data that is new since the last backup", async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("S", 4);
    const progressOf = async (): Promise<{ readonly done: number; readonly total: number }> => {
      let last = { done: 0, total: 0 };
      await backupToRepository(story.repository, story.server.session, {
        tool: "relight test",
        onRead: (done, total) => {
          assert.ok(done >= last.done && done <= total);
          last = { done, total };
        },
      });
      return last;
    };
    const first = await progressOf();
    assert.ok(first.done > 0.9 * first.total && first.total > 4 * mebibyte, JSON.stringify(first));
    const payload = Buffer.alloc(mebibyte / 2);
    await publishAll(
      story.server.nc,
      [1, 2].map((subject) => ({ subject: `S.${subject}`, payload })),
    );
    const next = await progressOf();
    assert.ok(next.done > 0 && next.total < 3 * mebibyte, JSON.stringify(next));
  });
});
