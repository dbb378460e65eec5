import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { writeZip } from "../../../test/support/zip-writer.ts";
import { zipMember } from "./zip-member.ts";

describe("zipMember", () => {
  const server = Buffer.concat([Buffer.alloc(30_000, "text "), randomBytes(10_000)]);
  const archive = (deflate: boolean): Buffer =>
    writeZip([
      { name: "pkg/README", content: Buffer.from("read me") },
      { name: "pkg/nats-server", content: server, deflate },
      { name: "pkg/LICENSE", content: Buffer.alloc(0), deflate: false },
    ]);
  const wanted = (name: string): boolean => name === "pkg/nats-server";

  it("reads a file, compressed or stored", () => {
    assert.ok(zipMember(archive(true), wanted).equals(server));
    assert.ok(zipMember(archive(false), wanted).equals(server));
  });

  it("accepts a comment at the end of the archive", () => {
    const comment = Buffer.from("PK\x05\x06 is how a comment may begin, too; longer than the record it is taken for");
    const zip = Buffer.concat([archive(true), comment]);
    // The last field of the end record is the length of the comment.
    const own = archive(true).length;
    zip.writeUInt16LE(comment.length, own - 2);
    assert.ok(zipMember(zip, wanted).equals(server));
  });

  it("names what it does not find", () => {
    assert.throws(
      () => zipMember(archive(true), (name) => name === "other"),
      /nats-server not found in the zip archive/,
    );
    assert.throws(() => zipMember(Buffer.from("<html>Not found</html>"), wanted), /invalid or truncated zip archive/);
    assert.throws(() => zipMember(Buffer.alloc(0), wanted), /invalid or truncated zip archive/);
  });

  it("never returns a damaged file, wherever the archive is cut or changed", () => {
    for (const zip of [archive(true), archive(false)]) {
      for (let length = 0; length < zip.length; length += 101) {
        assert.throws(() => zipMember(zip.subarray(0, length), wanted), Error, `cut at ${length}`);
      }
      for (let at = 0; at < zip.length; at += 97) {
        const damaged = Buffer.from(zip);
        damaged[at] = (damaged[at] ?? 0) ^ 0x40;
        try {
          assert.ok(zipMember(damaged, wanted).equals(server), `byte ${at} changed what was read`);
        } catch (error) {
          assert.ok(error instanceof Error && !(error instanceof assert.AssertionError), String(error));
        }
      }
    }
  });
});
