import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { publishOne } from "../../test/support/publish.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { openRepository } from "../library/index.ts";
import type { RestoreOptions } from "../restore/plan/restore-plan.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import { messagesDocument } from "../web/server/documents/messages-document.ts";

describe("RP-41: what is not exact at a time between two backups", () => {
  let story: RepositoryStory;
  let at: string;
  const missing = /up to 1 message may be missing \(sequence 2\)/;
  const purged = /up to 20 messages that may not have existed at the specified time \(sequences 1 to 20\)/;
  const broken = /object "file" is damaged: expected 2 chunks but found 1/;
  const shared = /object "new" shares chunks with "old"/;

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session } = story.server;
    const put = (subject: string, payload: string): Promise<unknown> => publishOne(nc, { subject, payload });
    const durable = (name: string): Promise<unknown> =>
      createConsumer(nc, "ORDERS", { durable_name: name, ack_policy: "explicit" });
    await createStream(nc, { name: "KV_K", subjects: ["$KV.K.>"], max_msgs_per_subject: 1 });
    await createStream(nc, { name: "OBJ_O", subjects: ["$O.O.C.>", "$O.O.M.>"] });
    for (const name of ["ORDERS", "LOG"]) await createStream(nc, { name, subjects: [`${name}.>`] });
    for (const name of ["busy", "idle"]) await durable(name);
    await story.publish("ORDERS", 50);
    await put("$KV.K.key", "first");
    await story.backUp();
    await story.moment();
    await answer(nc, await fetchMessages(nc, "ORDERS", "busy", 50), "+ACK");
    await durable("young");
    await session.api.request("STREAM.PURGE.ORDERS", { seq: 21 });
    await put("$KV.K.key", "second");
    await story.publish("LOG", 5);
    for (const chunk of ["a", "b"]) await put("$O.O.C.id", chunk);
    await put("$O.O.M.ZmlsZQ==", JSON.stringify({ name: "file", nuid: "id", size: 2, chunks: 2 }));
    await put("$O.O.C.other", "c");
    for (const name of ["old", "new"])
      await put(`$O.O.M.${btoa(name)}`, JSON.stringify({ name, nuid: "other", size: 1, chunks: 1 }));
    at = await story.moment();
    await story.moment();
    await put("$KV.K.key", "third");
    await story.publish("LOG", 5);
    await session.api.request("STREAM.MSG.DELETE.LOG", { seq: 8 });
    await session.api.request("STREAM.MSG.DELETE.OBJ_O", { seq: 1 });
    await story.backUp();
  });
  after(() => story[Symbol.asyncDispose]());

  const relight = (...args: string[]): ReturnType<typeof runRelight> =>
    runRelight(story.server.directory, [...args, "-r", story.store.address]);

  it("is said by the commands that read, beside their output", async () => {
    const cat = await relight("cat", at, "KV_K", "key");
    assert.equal(cat.stdout, "first");
    assert.match(cat.stderr, missing);
    const { stdout, stderr } = await relight("export", "latest", "--at", at);
    for (const warning of [missing, purged, broken, shared]) assert.match(stderr, warning);
    assert.doesNotMatch(stderr, /LOG/);
    const lines = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as { stream: string; exact?: false });
    const exact = lines.filter((line) => line.exact === undefined).map(({ stream }) => stream.replace(/.*\//, ""));
    assert.deepEqual(exact, new Array(5).fill("LOG"));
  });

  it("is in the summaries of diff and export-dir", async () => {
    const json = checkedJson(story.server.directory, () => "repository");
    const place = ["-r", story.store.address];
    assert.match(JSON.stringify((await json(0, "diff", at, "latest", ...place)).warnings), purged);
    const { warnings } = await json(0, "export-dir", at, story.server.path("all"), ...place);
    const texts = (warnings as { text: string }[]).map(({ text }) => text).join();
    for (const warning of [missing, purged, broken, shared]) assert.match(texts, warning);
  });

  it("is told to the page and to users of the library", async () => {
    const wanted = {
      at: new Date(at),
      before: 100,
      subject: undefined,
      limit: 5,
      signal: new AbortController().signal,
    };
    assert.match(String((await messagesDocument(story.repository, { ...wanted, stream: "OBJ_O" })).warnings), broken);
    const told: string[] = [];
    const library = await openRepository(story.store.address);
    for await (const _ of library.readMessages("KV_K", { at, onWarning: ({ text }) => told.push(text) }));
    assert.match(told.join(), missing);
  });

  it("includes consumers that a restore sets back", async () => {
    const restore = async (snapshot: string, options: RestoreOptions): Promise<[string, string]> => {
      const states = await selectStreams(story.repository, { snapshot, streams: ["ORDERS"] });
      const [result] = await restoreStreams(story.server.session, {
        sources: repositorySources(story.repository, states),
        ...options,
        tool: "test",
      });
      assert.ok(result?.status === "restored");
      const outcomes = result.done.outcome.consumers.map(({ name, outcome }) => `${name} ${outcome}`);
      return [outcomes.sort().join(), result.plan.warnings.join()];
    };
    const [outcomes, warnings] = await restore(at, { ifExists: "side-by-side" });
    assert.equal(outcomes, "busy behind,idle behind");
    assert.match(warnings, purged);
    assert.match(warnings, /"busy" uses its position from .*\(ack floor 0\).*The ack floor in the next backup is 50/);
    assert.match(warnings, /"young" is missing/);
    const cut = { select: { lastSequence: 30 } };
    assert.equal(
      (await restore("latest", { ifExists: "fail", as: "CUT", cut }))[0],
      "busy behind,idle exact,young exact",
    );
  });
});
