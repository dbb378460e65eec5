import assert from "node:assert/strict";
import { readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { openRepository } from "../../src/library/index.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { pasteIntoShell, runRelight, startRelight } from "../support/relight-process.ts";
import { read, SharedRepository, write } from "../support/sites.ts";

describe("a repository that is not encrypted, although a key is given", () => {
  it("RP-19: takes no messages from a command, the library or an agent that names a key, and can be read", async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place();
    await write(place.url, ["secret"]);
    const key = join(shared.directory, "password");
    await writeFile(key, "pw", { mode: 0o600 });
    for (const words of ["backup", "backup --follow", "backup --dry-run", "check"]) {
      assert.match(
        await shared.ends(12, place, `${words} --password-file ${key}`),
        /key was specified, but repository .* is not encrypted; refusing to write/,
      );
    }
    await shared.ends(12, undefined, `import ${shared.directory} --password-file ${key}`);
    const library = await openRepository(shared.address, { password: "pw" });
    await assert.rejects(library.backup({ server: place.url, context: false }), { code: "NOT_ENCRYPTED" });
    const source = ["-r", join(shared.directory, "source"), "--password-file", key];
    for (const words of [["init"], ["backup", "-s", place.url]])
      await runRelight(shared.directory, [...words, ...source]);
    const copy = await runRelight(shared.directory, [
      "copy",
      ...source,
      "--to",
      shared.address,
      "--to-password-file",
      key,
    ]);
    assert.equal(copy.code, 12);
    const settings = [
      `server: ${place.url}`,
      `repository: ${shared.address}`,
      `password_file: ${key}`,
      "listen: 127.0.0.1:0",
    ];
    await using agent = new AgentProcess(shared.directory, join(shared.directory, "agent.yaml"), settings);
    await agent.says("alarm", /cannot start backups.*repository .* is not encrypted/);
    const variables = { RELIGHT_CONFIG: join(shared.directory, "agent.yaml"), RELIGHT_PASSWORD: "pw" };
    assert.equal((await startRelight(shared.directory, ["backup"], undefined, variables).ended).code, 12);
    assert.deepEqual(await readdir(join(shared.address, "packs")).catch(() => []), []);

    await shared.backUp(place);
    assert.match(await shared.ends(0, undefined, `export latest ORDERS --password-file ${key}`), /"secret"/);
    assert.equal((await library.streams()).length, 1);
  });

  it("RP-19: takes none with a key from the environment, nor from an encrypted source", async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place();
    await write(place.url, ["secret"]);
    const key = join(shared.directory, "password");
    await writeFile(key, "pw", { mode: 0o600 });
    const paste = (line: string) => pasteIntoShell(shared.directory, line, {});
    const backup = `relight backup -r ${shared.address} -s ${place.url}`;
    for (const line of [
      `RELIGHT_PASSWORD=pw ${backup}`,
      `RELIGHT_PASSWORD_FILE=${key} ${backup}`,
      `export RELIGHT_PASSWORD=pw; relight init -r source && relight copy -r source --to ${shared.address}`,
    ]) {
      const { code, stderr } = await paste(line);
      assert.equal(code, 12, stderr);
      assert.match(stderr, /is not encrypted; refusing to write/);
    }
    assert.deepEqual(await readdir(join(shared.address, "packs")).catch(() => []), []);
  });
});

describe("a repository that was replaced by one encrypted to the host's public key", () => {
  async function prepare(shared: SharedRepository) {
    const place = await shared.place();
    await write(place.url, ["old"]);
    const identity = await generateX25519Identity();
    const holder = { recipients: [await identityToRecipient(identity)] };
    const key = join(shared.directory, "host.key");
    await writeFile(key, identity, { mode: 0o600 });
    await rm(shared.address, { recursive: true });
    await shared.ends(0, undefined, `init --recipient ${holder.recipients[0]}`);
    const substitute = join(shared.directory, "substitute");
    await Repository.init(new DiskStore(substitute), holder);
    const swap = async (): Promise<void> => {
      await rename(shared.address, `${shared.address}-original`);
      await rename(substitute, shared.address);
    };
    return { place, key, substitute, swap };
  }

  async function confirm({ directory }: SharedRepository, hint = ""): Promise<void> {
    const [command = assert.fail(hint)] = /relight key trust \w+/.exec(hint) ?? [];
    const { code, stderr } = await pasteIntoShell(directory, command, {});
    assert.equal(code, 0, stderr);
  }

  it("RP-104: takes no messages until the operator confirms it, and can be restored from", async () => {
    await using shared = await SharedRepository.start();
    const { place, key, substitute, swap } = await prepare(shared);
    const ends = (code: number, words: string) => shared.ends(code, place, `${words} --identity ${key}`);
    const flags = ["-r", substitute, "--identity", key];
    assert.equal((await runRelight(shared.directory, ["backup", "-s", place.url, ...flags])).code, 0);
    await swap();
    await write(place.url, ["secret"]);
    const packs = await readdir(join(shared.address, "packs"));

    await shared.ends(0, undefined, `init --if-missing --identity ${key}`);
    assert.match(await shared.ends(1, undefined, `status --identity ${key}`), /^Critical: .*relight key trust/ms);
    for (const words of ["backup --follow", "backup --dry-run"]) assert.match(await ends(12, words), /was replaced/);
    await shared.ends(12, undefined, `import ${shared.directory} --identity ${key}`);
    const original = ["-r", `${shared.address}-original`, "--identity", key];
    const copy = await runRelight(shared.directory, [
      "copy",
      ...original,
      "--to",
      shared.address,
      "--to-identity",
      key,
    ]);
    assert.equal(copy.code, 12, copy.stderr);
    const replace = "restore latest ORDERS --if-exists replace --yes";
    assert.match(await ends(14, `${replace} --safety-snapshot`), /was replaced.*--safety-dir/s);
    assert.deepEqual(await read(place.url), ["old", "secret"]);
    await ends(0, `${replace} --safety-dir ${join(shared.directory, "safety")}`);
    assert.deepEqual(await read(place.url), ["old"]);
    await place.api("STREAM.PURGE.ORDERS");
    await write(place.url, ["newer"]);
    assert.match(await ends(14, "undo ORDERS --yes"), /was replaced.*--safety-dir/s);
    await ends(0, `undo ORDERS --yes --safety-dir ${join(shared.directory, "safety")}`);
    assert.deepEqual(await read(place.url), ["old", "newer"]);
    // A deleted stream needs no safety backup.
    await place.api("STREAM.DELETE.ORDERS");
    await ends(0, "undo ORDERS --yes");
    assert.deepEqual(await readdir(join(shared.address, "packs")), packs);

    await confirm(shared, await ends(12, "backup"));
    await ends(0, "backup");
  });

  it("RP-104: makes a running agent raise an alarm, and resume after the confirmation", async () => {
    await using shared = await SharedRepository.start();
    const { place, key, swap } = await prepare(shared);
    const settings = [`server: ${place.url}`, `repository: ${shared.address}`, `identity: ${key}`];
    const more = ["listen: 127.0.0.1:0", "drill: false", "rpo: 10s"];
    await using agent = new AgentProcess(shared.directory, join(shared.directory, "agent.yaml"), [
      ...settings,
      ...more,
    ]);
    await agent.says("backup");
    await swap();
    const { hint } = await agent.says("alarm", /cannot start backups.*was replaced/);
    assert.deepEqual(await readdir(join(shared.address, "packs")).catch(() => []), []);
    let seen = agent.lines.length;
    await confirm(shared, hint);
    await agent.says("backup", /1 changed/, seen);

    // It also resumes when the trusted repository is put back.
    seen = agent.lines.length;
    await rename(shared.address, `${shared.address}-trusted`);
    await rename(`${shared.address}-original`, shared.address);
    await agent.says("alarm", /was replaced/, seen);
    seen = agent.lines.length;
    await rename(shared.address, `${shared.address}-original`);
    await rename(`${shared.address}-trusted`, shared.address);
    await agent.says("working", /is active/, seen);
  });
});
