import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { LeaderMessage } from "../ask-leader.ts";
import { type Evidence, judgeBackup, type Seen } from "./judge-backup.ts";
import { chunkSubject, digestOf, objectInfoPrefix } from "./writer.ts";

const message = (seq: number, subject: string, text = `value ${seq}`): LeaderMessage & { data: string } => ({
  seq,
  subject,
  time: `time ${seq}`,
  data: Buffer.from(text).toString("base64"),
});
const stream = (lastSeq: number, ...messages: readonly LeaderMessage[]): Seen => ({ lastSeq, messages });
const quiet = { written: [], batches: [], acknowledged: 0 };
const verdict = (evidence: Evidence, restored: Seen): string => judgeBackup(evidence, restored).join("; ");

describe("the judge of backups", () => {
  it("passes only an exact copy of a stream that held still", () => {
    const one = message(1, "a");
    const two = message(2, "a");
    const three = message(3, "a");
    const had = stream(4, one, three);
    const evidence: Evidence = { kind: "plain", before: had, after: had, ...quiet };
    assert.equal(verdict(evidence, had), "");
    assert.match(verdict(evidence, stream(4, one)), /missing \(1\): 3/);
    assert.match(verdict(evidence, stream(4, one, two, three)), /not in the stream \(1\): 2/);
    assert.match(verdict(evidence, stream(3, one, three)), /ends at sequence 3/);
    for (const change of [{ time: "later" }, { data: "" }, { hdrs: "eA==" }, { subject: "b" }]) {
      assert.match(verdict(evidence, stream(4, one, { ...three, ...change })), /not in the stream \(1\): 3/);
    }
  });

  it("passes any value that a key had during the backup, and no other", () => {
    const cold = message(1, "cold");
    const hot = (seq: number): ReturnType<typeof message> => message(seq, "hot");
    const evidence: Evidence = {
      kind: "bucket",
      before: stream(2, cold, hot(2)),
      after: stream(6, cold, hot(6)),
      written: [3, 4, 5, 6].map(hot),
      batches: [],
      acknowledged: 4,
    };
    for (const seq of [4, 5, 6]) assert.equal(verdict(evidence, stream(seq, cold, hot(seq))), "");
    assert.match(verdict(evidence, stream(5, cold, hot(3))), /older one \(1\): hot/);
    assert.match(verdict(evidence, stream(5, cold)), /lack their value.*: hot/);
    assert.match(verdict(evidence, stream(5, cold, { ...hot(4), seq: 5 })), /not in the stream \(1\): 5/);
  });

  it("finds an object without all its chunks", () => {
    const version = (nuid: string, seq: number): readonly ReturnType<typeof message>[] => [
      message(seq, chunkSubject(nuid), nuid),
      message(
        seq + 1,
        `${objectInfoPrefix}x`,
        JSON.stringify({ name: "x", nuid, digest: digestOf([Buffer.from(nuid)]) }),
      ),
    ];
    const first = version("first", 1);
    const second = version("second", 3);
    const evidence: Evidence = {
      kind: "objects",
      before: stream(2, ...first),
      after: stream(4, ...second),
      ...quiet,
      written: second,
    };
    assert.equal(verdict(evidence, stream(3, ...first, ...second.slice(0, 1))), "");
    assert.match(verdict(evidence, stream(4, ...second.slice(1))), /not whole \(1\): x/);
    assert.match(verdict(evidence, stream(3, ...second.slice(0, 1))), /lack their value/);
  });

  it("finds a batch that is cut, and a hole in a log", () => {
    const all = [1, 2, 3, 4].map((seq) => message(seq, "s"));
    const evidence: Evidence = {
      kind: "batches",
      before: stream(0),
      after: stream(4, ...all),
      written: all,
      batches: [all.slice(0, 2), all.slice(2)],
      acknowledged: 0,
    };
    assert.equal(verdict(evidence, stream(2, ...all.slice(0, 2))), "");
    assert.match(verdict(evidence, stream(3, ...all.slice(0, 3))), /batches are cut \(1\): 1\/2 from 3/);
    assert.match(verdict(evidence, stream(4, ...all.slice(2))), /missing \(2\): 1 2/);
  });
});
