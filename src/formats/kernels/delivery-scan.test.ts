import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { readBatch } from "../../../test/support/entry-batch.ts";
import type { ReadMessage } from "../../../test/support/read-messages.ts";
import { EntryRows, Kernels, RowFlag, slackBytes } from "./kernels.ts";

const kernels = Kernels.create();
const rows = new EntryRows(kernels, 8);

/** Texts are latin 1. */
interface Sample {
  readonly subject: string;
  readonly headers: string;
  readonly payload: string;
}

interface Place {
  readonly sequence: number;
  readonly delivery: number;
  readonly pending: number;
}

/** As nats-server sends it to the subscription 7. */
function frame({ subject, headers, payload }: Sample, { sequence, delivery, pending }: Place, domain = ""): Buffer {
  const reply = `$JS.ACK.${domain}S.C.1.${sequence}.${delivery}.1700000000000000${(sequence % 1000) + 100}.${pending}`;
  const size = headers.length + payload.length;
  const line =
    headers === ""
      ? `MSG ${subject} 7 ${reply} ${size}\r\n`
      : `HMSG ${subject} 7 ${reply} ${headers.length} ${size}\r\n`;
  return Buffer.from(`${line}${headers}${payload}\r\n`, "latin1");
}

function scan(bytes: Uint8Array, { due = 1, through = 1e9 } = {}) {
  const at = kernels.allocate(bytes.length);
  kernels.bytes.set(bytes, at);
  kernels.bytes.fill(0x31, at + bytes.length, at + bytes.length + slackBytes);
  const found = kernels.scanDeliveries(at, at + bytes.length, rows, { sid: 7, due, through });
  return { ...found, next: found.next - at };
}

const read = (count: number): readonly ReadMessage[] => readBatch({ kernels, rows, count, start: 0, offset: 0 });

const sample = fc.record({
  subject: fc.stringMatching(/^[A-Za-z0-9]{1,40}(\.[a-z]{1,9}){0,3}$/),
  headers: fc.constantFrom("", "", "NATS/1.0\r\n\r\n", "NATS/1.0\r\nNats-Msg-Id: 7\r\n\r\n"),
  payload: fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes).toString("latin1")),
});
const order: Sample = { subject: "ORDERS.new", headers: "", payload: "one" };

describe("the scan of a consumer's deliveries", () => {
  it("reads all messages, wherever the connection cuts them", async () => {
    await fc.assert(
      fc.property(fc.array(sample, { minLength: 1, maxLength: 20 }), fc.nat(), fc.boolean(), (list, cut, hasDomain) => {
        const domain = hasDomain ? "hub.ACCOUNTHASH." : "";
        const all = Buffer.concat(
          list.map((item, index) =>
            frame(item, { sequence: 3 * index + 5, delivery: index + 1, pending: list.length - index - 1 }, domain),
          ),
        );
        const got: ReadMessage[] = [];
        let at = 0;
        let last = -1;
        for (const end of [cut % all.length, all.length]) {
          for (;;) {
            const { count, next, pending } = scan(all.subarray(at, end), { due: got.length + 1 });
            if (count === 0) break;
            got.push(...read(count));
            at += next;
            last = pending;
          }
        }
        assert.deepEqual(
          got.map(({ time, ...item }) => item),
          list.map((item, index) => ({ sequence: 3 * index + 5, ...item })),
        );
        assert.deepEqual([at, last], [all.length, 0]);
      }),
      { numRuns: 300 },
    );
  });

  it("tells the time, and which messages have headers", () => {
    const place = { sequence: 5, delivery: 1, pending: 1 };
    const bytes = [frame(order, place), frame({ ...order, headers: "NATS/1.0\r\n\r\n" }, { ...place, delivery: 2 })];
    assert.equal(scan(Buffer.concat(bytes)).count, 2);
    assert.equal(rows.timestamp[0], 1_700_000_000_000_000_105n);
    assert.deepEqual([...rows.flags.subarray(0, 2)], [0, RowFlag.headers]);
  });

  it("asks for the rest of a large message", () => {
    const bytes = frame({ ...order, payload: "x".repeat(5000) }, { sequence: 1, delivery: 1, pending: 0 });
    assert.deepEqual(scan(bytes.subarray(0, 200)), { count: 0, next: 0, need: bytes.length, pending: 0 });
  });

  it("leaves everything else to its caller", () => {
    const place = { sequence: 5, delivery: 4, pending: 0 };
    const message = frame(order, place);
    const lines = [
      "PING\r\n",
      "+OK\r\n",
      "MSG a 7 3\r\none\r\n",
      "HMSG a 7 $JS.FC.S.C.x 12 12\r\nNATS/1.0\r\n\r\n\r\n",
    ];
    for (const line of lines) {
      const { count, next } = scan(Buffer.concat([message, Buffer.from(line), message]), { due: 4 });
      assert.deepEqual([count, next], [1, message.length], line);
    }
    const text = message.toString();
    const wrong = {
      "of another subscription": text.replace(" 7 ", " 8 "),
      "that does not follow": frame(order, { ...place, delivery: 5 }),
      "behind the end": frame(order, { ...place, sequence: 11 }),
      "without its end": text.replace("one\r\n", "onexx"),
      "with a number that is none": text.replace(".5.4.", ".5x.4."),
    };
    for (const [name, bytes] of Object.entries(wrong)) {
      assert.equal(scan(Buffer.from(bytes), { due: 4, through: 10 }).count, 0, `a message ${name}`);
    }
  });

  it("survives any bytes", async () => {
    const piece = fc.constantFrom(
      "MSG ",
      "HMSG ",
      "a.b 7 ",
      "$JS.ACK.",
      "S.C.1.2.1.3.4",
      " 3 ",
      "\r\n",
      "9".repeat(25),
      "",
    );
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 12 }), (pieces) => {
        const bytes = Buffer.from(pieces.join(""));
        const { next } = scan(bytes);
        assert.ok(next >= 0 && next <= bytes.length);
      }),
      { numRuns: 2000 },
    );
  });
});
