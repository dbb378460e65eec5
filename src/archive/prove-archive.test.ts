import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { decisionTable } from "../../test/support/decision-table.ts";
import { metaEntries, packS2, type TestEntry, tarOf } from "../../test/support/test-archive.ts";
import { blk, index, lastChecksum, range } from "../../test/support/v1-entries.ts";
import { asRelightError, RelightError } from "../errors.ts";
import { namingFile, proveArchive, sameAsProven, smallArchiveBytes } from "./prove-archive.ts";
import type { StoredStream } from "./stored-stream.ts";

const directory = await mkdtemp(join(tmpdir(), "relight-test-"));
after(() => rm(directory, { recursive: true }));

const archiveOf = (...entries: readonly TestEntry[]): Uint8Array => packS2(tarOf([...metaEntries("S"), ...entries]));
const sha256Of = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");
const intact = archiveOf(blk(1, range(1, 10)));
const lastBlock = blk(2, range(11, 20));
const blocks = [
  { number: 1, first: 1, last: 10 },
  { number: 2, first: 11, last: 20 },
];
const lacksBlock = archiveOf(lastBlock, index({ blocks, lastChecksum: lastChecksum(lastBlock) }));
const large = randomBytes(smallArchiveBytes + 1);

interface Scenario {
  readonly bytes: Uint8Array;
  /** The archive whose checksum the manifest has. That manifest counts 99 messages, so a result shows its source. */
  readonly manifestOf?: Uint8Array;
  readonly expiredBefore?: bigint;
  readonly salvaged?: boolean;
}

const firstTime = "2100-01-01T00:00:00Z";
const firstTimeNs = BigInt(Date.parse(firstTime)) * 1_000_000n;

async function store({ bytes, manifestOf, salvaged }: Scenario): Promise<StoredStream> {
  const archive = join(directory, "stream.tar.s2");
  await writeFile(archive, bytes);
  const manifest = manifestOf && { archive: { sha256: sha256Of(manifestOf) }, content: { messages: 99, firstTime } };
  return { stream: "S", path: directory, archive, archiveBytes: bytes.length, manifest, salvaged } as StoredStream;
}

async function prove(scenario: Scenario): Promise<string> {
  const stored = await store(scenario);
  try {
    const { facts, expired } = await proveArchive(stored, { expiredBefore: scenario.expiredBefore });
    return `${facts.messages} messages, ${expired} expired`;
  } catch (error) {
    const { code, context } = asRelightError(error);
    assert.equal(context.path, stored.archive);
    return code;
  }
}

decisionTable("an archive without a manifest", prove, {
  "passes if it is intact": [{ bytes: intact }, "10 messages, 0 expired"],
  "fails if it is truncated": [{ bytes: intact.subarray(0, -20) }, "ARCHIVE_DAMAGED"],
  "fails if it lacks a block": [{ bytes: lacksBlock }, "ARCHIVE_DAMAGED"],
  "may lack a block after a salvage": [{ bytes: lacksBlock, salvaged: true }, "10 messages, 0 expired"],
});

const mayHaveExpired = { bytes: intact, expiredBefore: firstTimeNs };

decisionTable("an archive with a manifest", prove, {
  "passes by its checksum": [{ bytes: intact, manifestOf: intact }, "99 messages, 0 expired"],
  "fails with another checksum": [{ bytes: intact, manifestOf: lacksBlock }, "ARCHIVE_DAMAGED"],
  "passes by its checksum if it is large": [{ bytes: large, manifestOf: large }, "99 messages, 0 expired"],
  "fails with another checksum if it is large": [{ bytes: large, manifestOf: intact }, "ARCHIVE_DAMAGED"],
  "is not decoded if no message has expired": [
    { bytes: intact, manifestOf: intact, expiredBefore: firstTimeNs - 1n },
    "99 messages, 0 expired",
  ],
  "is decoded if messages may have expired": [{ ...mayHaveExpired, manifestOf: intact }, "10 messages, 10 expired"],
  "fails with another checksum if it is decoded": [{ ...mayHaveExpired, manifestOf: lacksBlock }, "ARCHIVE_DAMAGED"],
});

describe("the verification of an archive", () => {
  it("fails if the file cannot be read", async () => {
    const stored = await store({ bytes: intact, manifestOf: intact });
    await rm(stored.archive);
    await assert.rejects(proveArchive(stored, {}), { code: "FILE_SYSTEM" });
  });

  it("fails if a later reading finds another message count than the manifest", async () => {
    const stored = await store({ bytes: intact, manifestOf: intact });
    sameAsProven(stored, 99);
    sameAsProven({ ...stored, manifest: undefined }, 10);
    assert.throws(() => sameAsProven(stored, 10), { code: "ARCHIVE_DAMAGED" });
  });

  it("does not report a cancellation as damage", async () => {
    const cancelled = new RelightError("CANCELLED", "cancelled");
    assert.equal(namingFile(await store({ bytes: intact }), cancelled), cancelled);
  });
});
