import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { messageJson } from "./message-json.ts";

describe("a message in JSON", () => {
  const message = { sequence: 1, time: 0n, subject: "a", headers: [], payload: new Uint8Array() };

  it("has its payload as text only when all of it is UTF-8", () => {
    const payload = Buffer.concat([Buffer.alloc(300, "a"), Buffer.from([0xff])]);
    const json = messageJson({ ...message, payload }, false);
    assert.deepEqual(Buffer.from(json.data_base64 ?? "", "base64"), payload);
    assert.deepEqual(messageJson({ ...message, payload: Buffer.from("é") }, false), {
      seq: 1,
      time: "1970-01-01T00:00:00.000000000Z",
      subject: "a",
      data: "é",
    });
  });

  it("has headers of any name, with all their values", () => {
    const headers = [
      { name: "constructor", value: "1" },
      { name: "__proto__", value: "2" },
      { name: "constructor", value: "3" },
    ];
    const text = JSON.stringify(messageJson({ ...message, headers }, false));
    assert.match(text, /"headers":\{"constructor":\["1","3"\],"__proto__":\["2"\]\}/);
  });
});
