import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { StoryServer } from "../../test/support/story-server.ts";

describe("the commands that move and keep what a repository has", () => {
  it("print JSON as schemas/repository.json has it", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    process.env.RELIGHT_REPOSITORY = story.path("repository");
    process.env.RELIGHT_PASSWORD = "secret";
    const run = checkedJson(story.directory, () => "repository");
    await run(0, "init");
    await run(0, "backup", "-s", story.server.url);
    const other = story.path("other");
    await writeFile(story.path("password"), "of the other\n");
    await run(0, "init", "-r", other, "--password-file", story.path("password"));
    const to = ["--to", other, "--to-password-file", story.path("password")];
    assert.equal(((await run(0, "copy", ...to, "--dry-run")).snapshots as unknown[]).length, 1);
    assert.equal(((await run(0, "copy", "latest", ...to)).snapshots as unknown[]).length, 1);
    assert.equal((await run(0, "copy", "2999-01-01", ...to)).there, 1);
    assert.equal((await run(0, "copy", ...to)).there, 1);
    await run(12, "copy", "--to", other, "--to-password-command", "echo secret");
    await run(2, "copy", "--to", story.path("repository"), "--to-password-command", "echo secret");

    await run(0, "export-dir", "latest", story.path("all"));
    await run(0, "import", story.path("all"), "--dry-run", "-r", other, "--password-file", story.path("password"));
    await run(3, "import", story.path("all"), story.path("none"));

    const { snapshot } = await run(0, "hold", "latest");
    await run(0, "release", String(snapshot), "--dry-run");
    await run(0, "release", String(snapshot));
    await run(1, "release", String(snapshot));
    const later = "2999-01-01T00:00:00Z";
    assert.equal((await run(0, "hold", later)).snapshot, snapshot);
    assert.equal((await run(0, "release", later)).snapshot, snapshot);
    await run(2, "forget", later);
    assert.deepEqual((await run(0, "release", "ORDERS")).kept, []);
    await story.session.api.deleteStream("ORDERS");
    await run(16, "backup", "-s", story.server.url, "--allow-empty");
    assert.equal(((await run(0, "release", "ORDERS", "--dry-run")).kept as unknown[]).length, 1);
    assert.equal(((await run(0, "release", "ORDERS")).kept as unknown[]).length, 1);
    await run(1, "release", "NONE");

    const { id } = await run(0, "key", "add", "--new-password-file", story.path("password"));
    await run(2, "key", "rotate");
    assert.deepEqual((await run(0, "key", "rotate", "--dry-run")).removed, [id]);
    await run(0, "key", "rotate", "--remove-others", "--new-password-file", story.path("password"));
    await run(12, "snapshots");
    await run(0, "snapshots", "--password-file", story.path("password"));
  });
});
