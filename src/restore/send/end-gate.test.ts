import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { EndGate } from "./end-gate.ts";

const kibibyte = 1024;
const pieceBytes = 256 * kibibyte;

async function* archive(pieces: number): AsyncGenerator<Uint8Array> {
  for (let index = 0; index < pieces; index++) yield new Uint8Array(pieceBytes).fill(index + 1);
}

/** Counts the bytes that pass the gate. */
function taker(passing: AsyncIterable<Uint8Array>): { readonly taken: Buffer[]; readonly done: Promise<void> } {
  const taken: Buffer[] = [];
  const take = async (): Promise<void> => {
    for await (const piece of passing) taken.push(Buffer.from(piece));
  };
  return { taken, done: take() };
}

const size = (pieces: readonly Uint8Array[]): number => pieces.reduce((sum, piece) => sum + piece.length, 0);

describe("the gate that holds back the end of an archive", () => {
  it("passes verified bytes before the end, and the rest once it is opened", async () => {
    const proof = { bytesBeforeEnd: 0 };
    const gate = new EndGate(proof);
    const { taken, done } = taker(gate.through(archive(8)));
    for (const proven of [600 * kibibyte, 1500 * kibibyte]) {
      proof.bytesBeforeEnd = proven;
      await eventually(() => assert.ok(size(taken) > proven - 256 * kibibyte), 5);
      assert.ok(size(taken) <= proven);
    }
    await sleep(20);
    assert.ok(size(taken) <= proof.bytesBeforeEnd);
    gate.open();
    await done;
    const whole = taker(archive(8));
    await whole.done;
    assert.ok(Buffer.concat(taken).equals(Buffer.concat(whole.taken)));
  });

  it("holds back the last byte even if no end is in sight", async () => {
    const gate = new EndGate({ bytesBeforeEnd: 10 ** 9 });
    const { taken, done } = taker(gate.through(archive(3)));
    await eventually(() => assert.ok(size(taken) > 2 * pieceBytes), 5);
    await sleep(20);
    assert.ok(size(taken) < 3 * pieceBytes);
    gate.open();
    await done;
    assert.equal(size(taken), 3 * pieceBytes);
  });

  it("passes a few bytes every two seconds to keep the restore alive, and ends when it is shut", async () => {
    const gate = new EndGate({ bytesBeforeEnd: 10 * kibibyte });
    const { taken, done } = taker(gate.through(archive(2)));
    const ended = assert.rejects(done);
    await eventually(() => assert.ok(taken.length >= 2));
    assert.ok(size(taken) < kibibyte);
    gate.shut();
    await ended;
  });
});
