import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentProcess } from "../../../test/support/agent-process.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { Dice } from "../../../test/support/trials/dice.ts";
import { fetchWithToken } from "../../../test/support/web-token.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import type { OverviewDocument } from "./api.ts";

const seed = Number(process.env.RELIGHT_SEED ?? Date.now() % 1_000_000);

const sentence =
  /Data at risk: the last (\d+ \w+) of messages\. Estimated restore time: (\d+ \w+) \(restore-tested \w+\)\.$/;
const units: Readonly<Record<string, number>> = { second: 1_000, minute: 60_000 };
function msOf(span = ""): number {
  const [count, unit = ""] = span.split(" ");
  return Number(count) * (units[unit.replace(/s$/, "")] ?? assert.fail(span));
}

/** How far off "about" may be. The drill and the restore may find the machine more or less busy. */
const about = 4;
/** Starting the command is no part of a restore. */
const commandMs = 10_000;

describe(`the first sentence of the page (RELIGHT_SEED=${seed})`, () => {
  it("is right when a server is lost at a random moment: no more is gone than it said, and the restore takes as long", async (t) => {
    const dice = new Dice(seed);
    // Its server is the new one, which is empty.
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server, repository } = story;
    await using lost = await LocalServer.start({ version: "2.15" });
    const { api, ...session } = await openTestSession(lost.url);
    const nc = api.connection;
    await createStream(nc, { name: "ARCHIVE", subjects: ["archive"] });
    await fillStream(nc, "ARCHIVE", { messages: 60_000, size: 500, kind: "json", subjects: ["archive"] });
    await createStream(nc, { name: "ORDERS", subjects: ["orders"] });
    /** When each message was acknowledged, by sequence. */
    const acknowledged: number[] = [];
    const publishing = (async () => {
      for (;;) {
        const { seq } = await publishOne(nc, { subject: "orders", payload: `order ${acknowledged.length}` });
        acknowledged[seq] = Date.now();
        await sleep(dice.between(0, 5));
      }
    })().catch(() => {});

    const [port = 0] = await freePorts(1);
    const settings = [`server: ${lost.url}`, "repository: repository", `listen: ${port}`, "rpo: 10s"];
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), settings);
    await agent.says("drill", /^drill passed: restored 2 streams/);
    await sleep(dice.between(0, 8_000));
    const answer = await fetchWithToken(server.directory, `http://127.0.0.1:${port}/api/overview`);
    const { at, headline } = (await answer.json()) as OverviewDocument;
    await lost.kill();
    await session[Symbol.asyncDispose]();
    await publishing;
    await lost.stop();
    const [, loss, restore] = sentence.exec(headline.join(" ")) ?? assert.fail(headline.join(" "));

    const began = performance.now();
    const place = ["-r", repository.store.address, "-s", server.server.url];
    const { code, stdout, stderr } = await runRelight(server.directory, ["restore", "latest", ...place]);
    const tookMs = performance.now() - began;
    assert.equal(code, 0, stdout + stderr);

    const { messages, info } = await readStream(server.nc, "ORDERS");
    const last = info.state.last_seq;
    assert.equal(messages.length, last, "there are gaps");
    const [firstLost = Date.now()] = acknowledged.slice(last + 1);
    const lostMs = Date.parse(at) - firstLost;
    t.diagnostic(`loss: the page said ${loss}, and ${Math.max(0, lostMs)} ms of messages were gone`);
    t.diagnostic(`restore: the page said ${restore}, and the command took ${tookMs.toFixed()} ms`);
    assert.ok(lostMs <= msOf(loss), `it said ${loss}, and messages of ${lostMs} ms are gone`);
    // The page may have read the repository just before the last backup came.
    const before = (await repository.snapshots()).filter(({ time }) => time < new Date(at)).at(-2);
    const { started } = await repository.readSnapshot(before ?? assert.fail("there was one backup only"));
    const maxMs = Date.parse(at) - Date.parse(started) + 1_000;
    assert.ok(msOf(loss) <= maxMs, `it said ${loss}, and there was a backup ${maxMs} ms before`);
    assert.equal((await server.session.api.streamInfo("ARCHIVE")).state.messages, 60_000);
    const saidMs = msOf(restore);
    assert.ok(tookMs <= about * saidMs + commandMs, `it said ${restore}, and it took ${tookMs} ms`);
    assert.ok(saidMs <= about * tookMs, `it said ${restore}, and it took ${tookMs} ms`);
  });
});
