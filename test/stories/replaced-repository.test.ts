import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { openRepository } from "../../src/library/index.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { runRelight, startRelight } from "../support/relight-process.ts";
import { SharedRepository, write } from "../support/sites.ts";
import { widens } from "../support/tested-versions.ts";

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
      `password file: ${key}`,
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

  it("RP-19: takes them with a key from the environment, and the agent raises an alarm", widens, async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place();
    await write(place.url, ["secret"]);
    const withKey = (...words: readonly string[]) =>
      startRelight(shared.directory, words, undefined, { RELIGHT_PASSWORD: "pw" });
    const backup = await withKey("backup", "-r", shared.address, "-s", place.url).ended;
    assert.equal(backup.code, 0);
    assert.match(backup.stderr, /warning: a password or key was specified, but .* is not encrypted/);
    const file = join(shared.directory, "agent.yaml");
    await writeFile(file, `server: ${place.url}\nrepository: ${shared.address}\ndrill: false\nlisten: 127.0.0.1:0\n`);
    const agent = withKey("agent", "--config", file);
    try {
      await eventually(async () => assert.match(await shared.ends(1, undefined, "status"), /stored unencrypted/), 300);
    } finally {
      agent.child.kill("SIGKILL");
      await agent.ended;
    }
  });
});
