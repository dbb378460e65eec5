import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";

const schemas = new ShippedSchemas();

describe("the commands of a repository", () => {
  it("warn if a key is given for one that is not encrypted", () =>
    inTemporaryDirectory(async (home) => {
      const place = ["-r", `${home}/repository`];
      await runRelight(home, ["init", "--no-encryption", ...place]);
      const told = async (...key: string[]): Promise<string> =>
        (await runRelight(home, ["snapshots", ...place, ...key])).stderr;
      assert.doesNotMatch(await told(), /not encrypted/);
      assert.match(
        await told("--password-command", "echo secret"),
        /warning: a password or key was specified, but .* is not encrypted/,
      );
    }));

  it("make one, back up, show, restore, verify, forget and prune, with JSON as schemas/repository.json has it", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    await story.fill("LOGS", 1);
    const url = story.server.url;
    process.env.RELIGHT_REPOSITORY = story.path("repository");
    process.env.RELIGHT_PASSWORD = "secret";
    const run = async (code: number, ...args: string[]): Promise<Record<string, unknown>> => {
      const ended = await runRelight(story.directory, [...args, "--json"]);
      assert.equal(ended.code, code, `${args.join(" ")}: ${ended.stdout}${ended.stderr}`);
      const lines = ended.stdout.trimEnd().split("\n");
      const documents = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
      for (const one of documents) schemas.check(args[0] === "restore" ? "stream-restore" : "repository", one);
      return documents.at(-1) ?? {};
    };
    const backUp = (code = 0, ...streams: string[]): ReturnType<typeof run> =>
      run(code, "backup", ...streams, "-s", url);
    await run(10, "backup", "-s", url);
    const made = await run(0, "init", "--if-missing");
    await run(1, "init");
    assert.equal((await run(0, "init", "--if-missing")).id, made.id);
    const { snapshot } = await backUp();
    assert.deepEqual(
      ((await backUp()).streams as { how: string }[]).map(({ how }) => how),
      ["unchanged", "unchanged"],
    );
    assert.equal(((await run(0, "verify", "--against-live", "-s", url)).live as unknown[]).length, 2);
    await story.session.api.deleteStream("ORDERS");
    await run(16, "verify", "--against-live", "--read-data-subset", "5%", "-s", url);
    assert.match(JSON.stringify((await backUp(16)).unexpected), /"vanished"/);
    assert.equal(((await run(0, "snapshots")).snapshots as unknown[]).length, 3);
    assert.equal(((await run(0, "show", "latest")).streams as unknown[]).length, 2);
    await run(0, "restore", "latest", "ORDERS", "-s", url);
    assert.equal((await story.session.api.streamInfo("ORDERS")).state.messages, 64);
    await run(1, "restore", String(snapshot), "LOGS", "-s", url);
    await run(0, "export-dir", "latest", story.path("all"));
    await run(1, "export-dir", "latest", story.path("all"));
    await run(0, "export-dir", "latest", story.path("all"), "ORDERS", "--force");
    await run(0, "forget", "--keep-last", "1");
    await run(0, "prune", "--grace", "0s");
    await run(0, "prune");
    assert.equal((await run(0, "verify", "--read-data")).messages, 128);
    const { id } = await run(0, "key", "add", "--new-password-file", "/dev/null").catch(() => ({ id: undefined }));
    assert.equal(id, undefined, "an empty password is refused");
    process.env.RELIGHT_PASSWORD = "wrong";
    await run(12, "snapshots");
  });
});
