import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { buildReleased, firstRelease, hasCommit } from "../../../test/support/build-released.ts";
import { objectsWith } from "../../../test/support/decrypt-everything.ts";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { startRelight } from "../../../test/support/relight-process.ts";
import { addStream } from "../../../test/support/site/fill-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

const secret = "Ada-Lovelace-1815";

describe("a repack", () => {
  for (const key of ["a full key", "a write-only key"]) {
    it(`RP-66: keeps a value of every key of a bucket that never rests: ${key}`, async () => {
      await using erasure = await ErasureStory.start("2.15");
      const { story } = erasure;
      const repository = key === "a full key" ? erasure.repository : await story.openWriteOnly(erasure.repository);
      const keys = 3_000;
      const erased = await erasure.fill("B", { messages: keys, text: secret, config: { max_msgs_per_subject: 1 } });
      await erasure.backUp({}, repository);
      await erasure.erase("B", erased);
      const busy = { writes: true };
      const writing = (async () => {
        for (let write = 0; busy.writes; write++, await setImmediate())
          story.server.nc.publish(`B.${write % 20 === 0 ? (write / 20) % 1_000 : write % 10}`, String(write));
      })();
      try {
        for (let run = 0; run < 4; run++) {
          const { snapshot, repack } = await erasure.backUp({ repack: true }, repository);
          assert.deepEqual([snapshot.unexpected, repack.left], [[], []]);
          await erasure.forgetOlder();
          assert.equal(await erasure.holds(secret), false);
          const { messages } = await story.restored({ snapshot: snapshot.id }, erasure.repository);
          const subjects = Array.from({ length: messages.length }, (_, row) => messages.at(row).subject);
          assert.deepEqual([messages.length, new Set(subjects).size], [keys - 1, keys - 1]);
        }
      } finally {
        busy.writes = false;
        await writing;
      }
    });
  }

  it("RP-65: opens the accounts of a site again for a write-only key", async () => {
    await using story = await SiteStory.start({ accounts: ["APP", "OTHER"] });
    const { site } = story;
    for (const account of ["APP", "OTHER"]) await addStream(site, `${account}/S`, 50);
    const { identity = "", recipient } = await newKeyPair();
    await writeFile(`${site.directory}/identity`, identity);
    await story.run(0, "key", "add", "--write-only", "--recipient", recipient, ...story.repository);
    const writeOnly = [...story.repository.slice(0, 2), "--identity", `${site.directory}/identity`];
    await story.run(0, "backup", ...writeOnly, ...site.flags);
    await jsRequest(await site.connect("APP"), "STREAM.MSG.DELETE.S", { seq: 7 });
    const { stdout } = await story.run(0, "backup", "--repack", ...writeOnly, ...site.flags);
    assert.match(stdout, /^Repacked 1 pack /m);
    const prune = ["prune", "--grace", "0"];
    for (const words of [["forget", "--keep-last", "1"], prune, prune, ["verify", "--read-data"]])
      await story.run(0, ...words, ...story.repository);
    assert.match((await story.run(0, "stats", ...writeOnly)).stdout, /Deleted Messages: 0\n\n/);
  });

  for (const release of [firstRelease, "bd56c26f"]) {
    it(`RP-65: erases what ${release} has stored and copied`, async (test) => {
      if (!(await hasCommit(release))) return test.skip(`this clone does not have the commit ${release}`);
      await using erasure = await ErasureStory.start("2.15");
      const { server } = erasure.story;
      await mkdir(server.path("release"));
      const old = await buildReleased(release, server.path("release"));
      const { identity = "", recipient } = await newKeyPair();
      await writeFile(server.path("identity"), identity);
      const source = server.path("source");
      const copy = server.path("copy");
      const run = async (program: string | undefined, place: string, ...words: readonly string[]): Promise<void> => {
        const key = words[0] === "init" ? ["--recipient", recipient] : ["--identity", server.path("identity")];
        const { code, stdout, stderr } = await startRelight(server.directory, [...words, "-r", place, ...key], program)
          .ended;
        assert.equal(code, 0, `${words.join(" ")}: ${stdout}${stderr}`);
      };
      const online = ["-s", server.server.url];
      const copying = ["copy", "--to", copy, "--to-identity", server.path("identity")];
      for (const place of [source, copy]) await run(old, place, "init");
      const erased = await erasure.fill("S", { messages: 100, text: secret });
      await erasure.fill("STILL");
      await run(old, source, "backup", ...online);
      await erasure.erase("S", erased);
      await run(old, source, "backup", ...online);
      await run(old, source, ...copying);
      await run(undefined, source, "backup", "--repack", ...online);
      await run(undefined, source, ...copying);
      const { messages } = await readStream(server.nc, "S");
      for (const place of [source, copy]) {
        assert.notDeepEqual(await objectsWith(new DiskStore(place), identity, secret), []);
        await run(undefined, place, "forget", "--keep-last", "1");
        for (let step = 0; step < 2; step++) await run(undefined, place, "prune", "--grace", "0s");
        assert.deepEqual(await objectsWith(new DiskStore(place), identity, secret), []);
        await run(undefined, place, "verify", "--read-data");
        await server.session.api.deleteStream("S");
        await run(undefined, place, "restore", "latest", "S", ...online);
        assert.deepEqual((await readStream(server.nc, "S")).messages, messages);
      }
    });
  }
});
