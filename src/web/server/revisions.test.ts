import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { pasteIntoShell } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import type { JobDocument, MessageDocument, RestorePlanDocument, ValuesDocument } from "./api.ts";

describe("a key or object is reverted and downloaded by revision", () => {
  let story: RepositoryStory;
  let client: PageClient;
  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    client = await PageClient.ofStory(story, ["restore"]);
  });
  after(async () => {
    await client?.[Symbol.asyncDispose]();
    await story?.[Symbol.asyncDispose]();
  });

  const streamPath = (stream: string): string => `/api/streams/%24G/${stream}`;
  /** The page takes a moment to list new backups. */
  const history = (stream: string, name: string) =>
    eventually(async () => {
      const { values } = await client.get<ValuesDocument>(
        `${streamPath(stream)}/values?${new URLSearchParams({ name })}`,
      );
      assert.equal(values.length, 2);
      return values;
    });
  const download = async (stream: string, { id }: MessageDocument): Promise<string> =>
    await (await client.fetch(`${streamPath(stream)}/download?id=${id}`)).text();
  const planRevert = (stream: string, key: string, revision: string): Promise<RestorePlanDocument> =>
    client.post("/api/undo/plan", { account: "$G", stream, key, revision });
  const confirm = async (plan: RestorePlanDocument): Promise<void> => {
    const job = await client.ended(await client.post<JobDocument>("/api/restore", plan));
    assert.equal(job.state, "done", job.text);
  };
  const paste = async (expectedCode: number, line: string): Promise<string> => {
    const { server } = story.server;
    const variables = { NATS_URL: server.url, RELIGHT_REPOSITORY: story.store.address };
    const { code, stdout, stderr } = await pasteIntoShell(server.directory, line, variables);
    assert.equal(code, expectedCode, stdout + stderr);
    return stdout + stderr;
  };

  it("tells apart two values of one millisecond, in the page and with its command", async () => {
    const { nc, session } = story.server;
    const bucket = await RawBucket.create(nc, "conf", { max_msgs_per_subject: 2 });
    const millisecondOf = async (seq: number): Promise<number> => {
      const { message } = await jsRequest<{ message: { time: string } }>(nc, "STREAM.MSG.GET.KV_conf", { seq });
      return Date.parse(message.time);
    };
    for (let attempt = 0; ; attempt++) {
      const [first, second] = await Promise.all([bucket.put("mode", "good"), bucket.put("mode", "BAD")]);
      if ((await millisecondOf(first)) === (await millisecondOf(second))) break;
      assert.ok(attempt < 200, "no two writes shared a millisecond");
    }
    await story.backUp();
    const [, good = assert.fail()] = await history("KV_conf", "mode");
    assert.equal(await download("KV_conf", good), "good");
    const plan = await planRevert("KV_conf", "mode", good.id);
    assert.deepEqual([plan.revision?.preview, plan.warnings, plan.refusals], ['"good"', [], []]);
    await confirm(plan);
    assert.deepEqual(await bucket.values(), { mode: "good" });
    assert.match((await planRevert("KV_conf", "mode", good.id)).refusals[0]?.text ?? "", /already has this value/);

    await bucket.put("mode", "BAD");
    assert.match(await paste(0, `${plan.command} --yes`), /Value of revision \d+: "good"/);
    assert.deepEqual(await bucket.values(), { mode: "good" });
    assert.equal(await paste(0, `relight cat latest KV_conf mode --revision ${good.sequence}`), "good");
    await session.api.deleteStream("KV_conf");
    assert.match(await paste(1, `${plan.command} --yes`), /Restore the bucket first/);
    assert.equal(await session.api.findStream("KV_conf"), undefined);
  });

  it("writes the value that was shown if a recreated bucket repeats the revision, or refuses", async () => {
    const { nc, session } = story.server;
    await (await RawBucket.create(nc, "twice")).put("mode", "first \u202ebucket\n");
    await story.backUp();
    await session.api.deleteStream("KV_twice");
    const bucket = await RawBucket.create(nc, "twice", { max_msgs_per_subject: 5 });
    await bucket.put("mode", "second bucket");
    const undo = "relight undo KV_twice --key mode --yes --revision";
    assert.match(await paste(2, `${undo} 1`), /ambiguous.*--revision 1@.*--revision 1@/s);
    await story.backUp();
    const [newer = assert.fail(), older = assert.fail()] = await history("KV_twice", "mode");
    assert.deepEqual([newer.sequence, older.sequence], [1, 1]);
    assert.equal(await download("KV_twice", older), "first \u202ebucket\n");
    const plan = await planRevert("KV_twice", "mode", older.id);
    assert.equal(plan.revision?.preview, String.raw`"first \u202ebucket\n"`);
    await confirm(plan);
    assert.deepEqual(await bucket.values(), { mode: "first \u202ebucket\n" });

    const onlyLive = await bucket.put("mode", "in no backup");
    const marker = await bucket.delete("mode");
    const otherKey = await bucket.put("other", "value");
    assert.match(await paste(2, `${undo} ${marker}`), /delete marker/);
    assert.match(await paste(1, `${undo} ${otherKey}`), /not found/);
    await paste(0, `${undo} ${onlyLive}`);
    assert.deepEqual(await bucket.values(), { mode: "in no backup", other: "value" });
  });

  it("reverts only the selected object, even if its name has a wildcard", async () => {
    const store = await RawObjectStore.create(story.server.nc, "docs");
    for (const content of ["the first", "the second"]) {
      await store.put("a*", content);
      await store.put("ab", content);
      await story.backUp();
    }
    const [, first = assert.fail()] = await history("OBJ_docs", "a*");
    assert.equal(await download("OBJ_docs", first), "the first");
    await confirm(await planRevert("OBJ_docs", "a*", first.id));
    assert.deepEqual([await store.contents(), await store.orphans()], [{ "a*": "the first", ab: "the second" }, []]);
  });
});
