import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";

describe("a mirror that a 2.10 server has damaged", () => {
  it("does not hold up its origin's restore, and is replaced only with --allow-loss", async () => {
    await using on = await RecoveryCluster.start({ version: "2.10", size: 3 });
    const { api } = on.session;
    const publish = (batch: string, length: number) =>
      publishAll(
        on.nc,
        Array.from({ length }, (_, index) => ({ subject: "origin", payload: `${batch}-${index}` })),
      );
    const readState = async (stream: string) => (await api.streamInfo(stream)).state;
    const waitForMirror = (messages: number) =>
      eventually(async () => assert.equal((await readState("MIRROR")).messages, messages));
    const origin = { name: "ORIGIN", subjects: ["origin"] };
    await createStream(on.nc, origin);
    await publish("old", 20);
    await createStream(on.nc, { name: "MIRROR", mirror: { name: "ORIGIN" } });
    await waitForMirror(20);
    await on.goodDay();
    await publish("late", 5);
    await waitForMirror(25);
    await api.deleteStream("ORIGIN");
    await createStream(on.nc, origin);
    await publish("new", 3);
    await eventually(async () => assert.equal((await readState("MIRROR")).last_seq, 3), 500);
    const { created } = await api.streamInfo("MIRROR");

    const request = { backups: [on.at("all")] };
    const first = await on.recover({ ifExists: "merge" }, request);
    const firstText = JSON.stringify([first.summary, first.left]);
    assert.equal(first.status, "left", firstText);
    assert.equal((await readState("ORIGIN")).messages, 23);
    assert.equal((await api.streamInfo("MIRROR")).created, created);
    assert.match(firstText, /--allow-loss APP\/MIRROR/);

    // The mirror must still count as lost after it has copied past its old end.
    await publish("next", 10);
    const { last_seq: lastSeq } = await readState("ORIGIN");
    await eventually(async () => assert.equal((await readState("MIRROR")).last_seq, lastSeq), 500);
    const second = await on.recover({ ifExists: "merge", released: ["APP/MIRROR"] }, request);
    assert.equal(second.status, "recovered", JSON.stringify([second.summary, second.left]));
    await waitForMirror(33);
  });
});
