import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { archiveV2, entryV2 } from "../../../test/support/natsarc-writer.ts";
import { packS2 } from "../../../test/support/test-archive.ts";
import { ArchiveInspector } from "./archive-inspector.ts";
import { ConsumerInserter } from "./consumer-inserter.ts";

const messages = [{ sequence: 1 }, { sequence: 2 }];
const nextMagic = packS2(archiveV2({ messages }).with(7, "2".charCodeAt(0)), { compress: false });
const unsupported = { code: "ARCHIVE_UNSUPPORTED", exitCode: 1, message: /newer than this version of Relight/ };

describe("an archive of a newer server", () => {
  const inspect = (archive: Uint8Array) => (): void => new ArchiveInspector().push(archive);

  it("V2-01 is not called damaged, whether its magic or an entry is new", () => {
    const entry = entryV2({ name: "sources.json", payload: "{}" });
    assert.throws(inspect(nextMagic), unsupported);
    assert.throws(() => new ConsumerInserter([]).push(nextMagic), unsupported);
    assert.throws(inspect(packS2(archiveV2({ messages, extra: [entry] }))), unsupported);
    assert.throws(inspect(packS2(archiveV2({ state: { consumer_count: 1 }, extra: [entry] }))), unsupported);
  });

  it("V2-01 is damaged if its magic has changed after it was written", () => {
    const archive = Buffer.from(packS2(archiveV2({ messages }), { compress: false }));
    archive.write("NATSARC2", archive.indexOf("NATSARC1"));
    assert.throws(inspect(archive), { code: "ARCHIVE_DAMAGED" });
  });
});
