import assert from "node:assert/strict";
import { chmodSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { parseJson } from "../formats/json/parse-json.ts";
import { findJwt, findSeed } from "../jetstream/connection/load-credentials.ts";
import { spellingsOf } from "../repository/packs/seen-password.ts";
import { Repository } from "../repository/repository.ts";
import { respelled } from "../repository/store/other-spellings.ts";
import { siteStore } from "../repository/store/site-store.ts";
import { isStoreUrl, openStore } from "../repository/store/store-kinds.ts";
import { localDirectory } from "./options/local-directory.ts";
import { readPlanFile } from "./read-plan-file.ts";

describe("an address that looks remote", () => {
  it("is understood if it can mean only one bucket", () => {
    for (const [typed, meant] of [
      ["s3:/b/p", { address: "s3://b/p" }],
      ["s3:s3.amazonaws.com/b/p", { address: "s3://b/p" }],
      ["s3:minio:9000/b", { address: "s3://b", s3Endpoint: "https://minio:9000" }],
      ["s3:http://minio/b", { address: "s3://b", s3Endpoint: "http://minio" }],
      ["gs:b:/p", { address: "gs://b/p" }],
    ] as const) {
      assert.deepEqual([isStoreUrl(typed), respelled(typed)], [true, meant]);
    }
  });

  it("keeps its server or its flags, so that hints lead to the same store", async () => {
    const spelled = await openStore("s3:minio:9000/b/p");
    assert.equal(spelled.address, "s3:https://minio:9000/b/p");
    assert.equal((await openStore(spelled.address)).address, spelled.address);
    const flagged = await openStore("s3://b/p", { s3Endpoint: "https://minio:9000", azureAccount: "other" });
    assert.deepEqual(siteStore(flagged, { number: 2 }).flags, ["--s3-endpoint", "https://minio:9000"]);
  });

  it("is refused otherwise, and never becomes a directory", async () => {
    for (const typed of ["s3:host/b", "b2:b:p", "sftp:me@host:/p", "me@host:/p", "rclone:r:p"]) {
      await assert.rejects(openStore(typed), { code: "USAGE" }, typed);
      assert.throws(() => localDirectory(typed), { code: "USAGE" }, typed);
    }
    for (const typed of ["./s3:x", "/mnt/a:b", "C:\\backups", "at-03:10"])
      assert.deepEqual([isStoreUrl(typed), localDirectory(typed)], [false, typed]);
  });

  it("opens with a warning if a repository is stored in such a directory", () =>
    inTemporaryDirectory(async (home) => {
      await Repository.init(await openStore(join(home, "b2:old")), undefined);
      const { code, stderr } = await pasteIntoShell(home, "relight snapshots -r b2:old", {});
      assert.equal(code, 0, stderr);
      assert.match(stderr, /warning: .* is a local directory/);
    }));
});

describe("a password", () => {
  it("is what a person sees in its file, which nobody else should read", () =>
    inTemporaryDirectory(async (home) => {
      const file = join(home, "password");
      const place = join(home, "backups");
      writeFileSync(file, "\ufeffcorrect horse \r\n\r\n");
      chmodSync(file, 0o644);
      const { stderr } = await runRelight(home, ["init", "-r", place, "--password-file", file]);
      assert.match(stderr, /is world-readable/);
      assert.ok(existsSync(join(place, "keys")));
      for (const password of ["correct horse", "\ufeffcorrect horse \r\n\r"])
        assert.ok((await Repository.open(await openStore(place), { password })).readsMessages);
    }));

  it("is also tried as earlier releases have read it", () => {
    assert.equal(spellingsOf(" a \n")[0], " a \n");
    for (const kept of ["a\n", "a ", "a\r"]) assert.ok(spellingsOf("a").includes(kept));
  });
});

describe("a file below its limit", () => {
  it("is refused if its values would fill the memory", () =>
    inTemporaryDirectory(async (home) => {
      assert.throws(() => parseJson(`[${"{},".repeat(100)}]`, 100), /too many values/);
      assert.equal((parseJson(`[${"1,".repeat(1_000)}]`, 100).value as number[]).length, 1_000);
      writeFileSync(join(home, "plan"), `[${"{},".repeat(1_000_000)}{}]`);
      await assert.rejects(readPlanFile(join(home, "plan")), /too many values/);
    }));

  it("may have millions of blank lines before its credentials", () => {
    const seed = `SU${"A".repeat(56)}`;
    const text = `${"\n".repeat(4_000_000)}---\r\n a.b.c \r\n${seed}\r\n`;
    assert.deepEqual([findJwt(text), findSeed(text)], ["a.b.c", seed]);
  });
});

it("shows examples and common flags first, and the others with --all", () =>
  inTemporaryDirectory(async (home) => {
    const { stdout: short } = await runRelight(home, ["restore", "--help"]);
    assert.ok(short.split("\n").length < 70, short);
    assert.match(short, /Examples:.*--if-exists <.*relight help restore --all/s);
    assert.doesNotMatch(short, /--tlsca/);
    assert.match((await runRelight(home, ["help", "restore", "--all"])).stdout, /--tlsca/);
  }));
