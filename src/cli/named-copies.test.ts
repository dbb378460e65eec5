import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { pasteIntoShell, summaryOf } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { listReports, readReport } from "../repository/reports/reports.ts";
import { Repository } from "../repository/repository.ts";
import { snapshotId } from "../repository/snapshots/snapshot.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { readIdentities } from "./options/read-password.ts";

/** A home directory with the configuration file that setup would write there. */
function configure(home: string, settings: string) {
  const write = (name: string, text: string): void => writeFileSync(join(home, name), text, { mode: 0o600 });
  mkdirSync(join(home, "relight"), { recursive: true });
  write("relight/relight.yaml", `{ server: "127.0.0.1:1", ${settings.replaceAll("~", home)} }`);
  const run = async (line: string, code = 0, variables = {}) => {
    const result = await pasteIntoShell(home, line, variables);
    const text = result.stdout + result.stderr;
    assert.equal(result.code, code, `${line}\n${text}`);
    return { ...result, text };
  };
  return { write, run };
}

/** The copy "offsite" shares the main repository's age key, and "vault" has its own. */
async function withTwoCopies(home: string) {
  const copies = "offsite: { repository: ~/a, keep_last: 1 }, vault: { repository: ~/b, identity: ~/own.key }";
  const scene = configure(home, `repository: ~/main, identity: ~/main.key, copies: { ${copies} }`);
  for (const name of ["main.key", "own.key"]) scene.write(name, (await newKeyPair()).identity ?? "");
  await scene.run("relight init && relight init --copy offsite && relight init --copy vault");
  const unlock = { identities: await readIdentities(join(home, "main.key")) };
  return { ...scene, main: await Repository.open(new DiskStore(join(home, "main")), unlock) };
}

async function writeSnapshot(repository: Repository, daysAgo: number): Promise<string> {
  const time = new Date(Date.now() - daysAgo * 86_400_000);
  const at = time.toISOString();
  const id = snapshotId(time);
  const rest = { tool: "", server: "", unexpected: [], addedBytes: 0, streams: [] };
  await repository.writeSnapshot({ id, started: at, finished: at, ...rest });
  return id;
}

describe("configured copies", () => {
  it("are all updated by a plain copy, and are selected by name after the main repository is lost", () =>
    inTemporaryDirectory(async (home) => {
      const { run, main } = await withTwoCopies(home);
      await writeSnapshot(main, 0.002);
      const newest = await writeSnapshot(main, 0.001);
      renameSync(join(home, "a"), join(home, "away"));
      const partly = await run("relight copy", 3);
      assert.match(partly.text, /Copied 2 snapshots to copy vault.*failed to update copy offsite/s);
      renameSync(join(home, "away"), join(home, "a"));
      const { snapshots } = summaryOf(await run("relight copy --json"));
      assert.partialDeepStrictEqual(snapshots, [{ snapshot: newest, copy: "offsite" }]);
      assert.equal((snapshots as unknown[]).length, 1);
      const [report = assert.fail()] = await listReports(main, "copy-offsite");
      // The agent's own run, which applies retention, is still due.
      const expected = { place: join(home, "a"), copied: 1, failure: null, agentDoneAt: null };
      assert.partialDeepStrictEqual(await readReport(main, report), expected);

      const released = await run(
        "relight hold latest >&2 && relight copy --to-copy offsite >&2 && relight release latest",
      );
      await run(commandsIn(released.stdout)[0] ?? "false");

      rmSync(join(home, "main"), { recursive: true });
      const held = await run("relight hold latest --copy vault", 0, { RELIGHT_REPOSITORY: "elsewhere" });
      assert.deepEqual(commandsIn(held.stdout), [`relight release ${newest} --copy vault`]);
      await run(commandsIn(held.stdout).join());
      assert.match(
        (await run("relight copy --copy vault --to-copy offsite")).text,
        /Copied 1 snapshot to copy offsite/,
      );
      assert.match((await run("relight forget --copy offsite --dry-run")).text, /--keep-last 1 .*--copy offsite/);
      const hinted = await run("relight snapshots -r vault", 10);
      assert.match((await run(commandsIn(hinted.stderr).join())).text, new RegExp(newest));
    }));

  it("are never replaced by another repository if the name is wrong", () =>
    inTemporaryDirectory(async (home) => {
      const { run } = await withTwoCopies(home);
      assert.match((await run("relight prune --copy offsit", 2)).text, /Configured copies: offsite, vault/);
      await run("relight prune --copy ''", 2);
      await run("relight prune --copy offsite -r main", 2);
      await run("relight copy --copy offsite", 2);
      await run("relight copy --to-identity own.key", 2);
      await run("RELIGHT_CONFIG= RELIGHT_REPOSITORY=main relight prune --copy offsite --identity main.key", 2);
    }));

  it("get a key change if they share the key, or the change is refused", () =>
    inTemporaryDirectory(async (home) => {
      const { run } = await withTwoCopies(home);
      const add = `relight key add --copy offsite --recipient ${(await newKeyPair()).recipient} --name "$(printf 'a\\033b')"`;
      renameSync(join(home, "main"), join(home, "away"));
      const refused = await run(add, 10);
      assert.match(refused.stderr, /cannot open the main repository.*No keys were changed.*--this-repository-only/s);
      renameSync(join(home, "away"), join(home, "main"));
      assert.match((await run(add)).stdout, /to copy offsite\n.* to the main repository\nSkipped copy vault/);
      const { stdout } = await run("relight key list; relight key list --copy offsite; relight key list --copy vault");
      assert.deepEqual([stdout.match(/a\\x1bb/g)?.length, stdout.match(/@/g)?.length], [2, 3]);
      // The same key in a file of its own is shared too.
      await run("rm -r b && cp main.key own.key && relight init --copy vault");
      assert.match((await run(`${add} --dry-run`)).stdout, /Would add a key to copy vault/);
    }));

  it("open with the new password after it was changed as the manual says", () =>
    inTemporaryDirectory(async (home) => {
      const { write, run } = configure(
        home,
        "repository: ~/main, password_file: ~/saved, copies: { offsite: { repository: ~/a } }",
      );
      write("saved", "old password");
      write("new.txt", "new password");
      const listed = await run("relight init >&2 && relight init --copy offsite >&2 && relight key list --json");
      const [{ id }] = summaryOf(listed).keys as [{ id: string }];
      // An earlier change has reached only the main repository.
      await run("relight key add --new-password-file new.txt --this-repository-only");
      const stranded = await run(`cp saved old.txt; cp new.txt saved; relight key remove ${id}`, 12);
      assert.match(stranded.stderr, /relight key add --copy offsite --password-file .* --new-password-file \S*saved/);
      const repair = "relight key add --password-file old.txt --new-password-file saved";
      assert.match((await run(repair)).stdout, /already has key.*\nAdded key/);
      await run(`cp old.txt saved; relight key remove ${id} --password-file new.txt`, 2);
      await run(`rm saved; relight key remove ${id} --password-file new.txt`, 1);
      await run(`cp new.txt saved; relight key remove ${id} && relight snapshots --copy offsite`);
      await run("relight snapshots --copy offsite --password-file old.txt", 12);
      // A rotation that is repeated finds the repositories that already have the new password.
      const repeated = await run("relight key rotate --dry-run --password-file old.txt --new-password-file new.txt");
      assert.match(repeated.stdout, /for the main repository.*for copy offsite/s);
    }));
});
