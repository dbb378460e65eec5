import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { isRelightError } from "../../errors.ts";
import { backupJsonName, isStreamName, parseBackupJson } from "./backup-json.ts";
import { type ConfigEntry, formatConfigEntry, parseConfigEntry } from "./config-layout.ts";
import { parseManifest } from "./manifest.ts";

const time = new Date("2026-01-02T03:04:05.678Z");
const stream = { type: "stream", stream: "ORDERS", config: { name: "ORDERS", subjects: ["ö.>"] } } as const;

const parse = (text: string): ConfigEntry => parseConfigEntry(Buffer.from(text), "f");

describe("a file of the configuration layout", () => {
  it("reads back as it was written", () => {
    assert.deepEqual(parse(formatConfigEntry(stream, time)), stream);
    const consumer = { type: "consumer", stream: "ORDERS", consumer: "C", config: { durable_name: "C" } } as const;
    assert.deepEqual(parse(formatConfigEntry(consumer, time)), consumer);
  });

  it("has the fields of the older nats CLI", () => {
    const file = JSON.parse(formatConfigEntry(stream, time));
    assert.deepEqual(Object.keys(file), ["type", "time", "configuration", "checksum"]);
    assert.equal(file.time, "2026-01-02T03:04:05Z");
    assert.deepEqual(JSON.parse(Buffer.from(file.configuration, "base64").toString()), stream.config);
    assert.match(file.checksum, /^[0-9a-f]{64}$/);
  });

  it("is refused when any character of the configuration or its checksum has changed", () => {
    const text = formatConfigEntry(stream, time);
    const file = JSON.parse(text) as { configuration: string; checksum: string };
    for (const field of ["configuration", "checksum"] as const) {
      for (let index = 0; index < file[field].length; index++) {
        const value = file[field];
        let other = field === "checksum" ? "1" : "A";
        if (value[index] === "A") other = "B";
        if (value[index] === "1") other = "2";
        const changed = { ...file, [field]: value.slice(0, index) + other + value.slice(index + 1) };
        if (value[index] === other) continue;
        assert.throws(
          () => parse(JSON.stringify(changed)),
          (error) => isRelightError(error, "ARCHIVE_DAMAGED") || isRelightError(error, "BACKUP_INVALID"),
        );
      }
    }
  });

  it("may have its type in any letter case; another type is refused, with its line", () => {
    const text = formatConfigEntry(stream, time);
    assert.deepEqual(parse(text.replace('"type": "stream"', '"type": "Stream "')), stream);
    assert.throws(
      () => parse(text.replace('"type": "stream"', '"type": "streams"')),
      (error) => isRelightError(error, "BACKUP_INVALID") && /line 2: unknown type "streams"/.test(error.message),
    );
  });

  it("is never anything but an entry or an error of the catalogue", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
        try {
          parse(text);
        } catch (error) {
          assert.ok(isRelightError(error));
        }
      }),
    );
  });
});

describe("the description of a backup", () => {
  it("is refused when it is empty, which is how the nats CLI leaves an unfinished one", () => {
    assert.throws(() => parseBackupJson(new Uint8Array(), backupJsonName), /incomplete backup/);
  });

  it("is refused when the stream's name could be a path or a wildcard", () => {
    for (const name of ["../x", "a/b", "a.b", "*", ">", "a b", "", "a\nb", "a\\b"]) {
      assert.ok(!isStreamName(name), name);
      assert.throws(() => parseBackupJson(Buffer.from(JSON.stringify({ config: { name } })), "f"), isRelightError);
    }
    for (const name of ["KV_config-1", "\x1b[31m", "a\0b", "\u00a0"]) assert.ok(isStreamName(name), name);
  });

  it("is refused when it is a newer manifest than this version knows, or an incomplete one", () => {
    assert.throws(() => parseManifest('{"relight":2}', "f"), /newer version of Relight/);
    assert.throws(() => parseManifest('{"relight":1,"stream":"S"}', "f"), /missing required fields/);
    assert.throws(() => parseManifest("[]", "f"), isRelightError);
  });
});
