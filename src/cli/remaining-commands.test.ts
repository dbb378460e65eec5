// One real run of the commands whose stories are too long for `npm test`.

import assert from "node:assert/strict";
import { cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { releasedSample } from "../../test/support/released-samples.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { WatchProcess } from "../../test/support/watch-process.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const home = await mkdtemp(join(tmpdir(), "relight-remaining-"));
after(() => rm(home, { recursive: true, force: true }));

async function outputOf(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runRelight(home, words);
  assert.equal(code, 0, `${words.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

describe("the remaining commands", { concurrency: true }, () => {
  it("version, schema and completion need nothing", async () => {
    assert.match(await outputOf("version"), /^\d+\.\d+\.\d+/);
    assert.equal(typeof JSON.parse(await outputOf("schema", "status.json")).$schema, "string");
    assert.match(await outputOf("completion", "bash"), /^complete .*relight$/m);
  });

  it("key trust accepts the code of a repository that another host has replaced", async () => {
    const repository = join(home, "replaced");
    await outputOf("init", "-r", repository, "--no-encryption");
    await rm(repository, { recursive: true });
    await Repository.init(new DiskStore(repository), undefined);
    const { stdout } = await runRelight(home, ["status", "-r", repository]);
    const [, code = ""] = /relight key trust (\w+)/.exec(stdout) ?? assert.fail(stdout);
    await outputOf("key", "trust", code);
    assert.doesNotMatch((await runRelight(home, ["status", "-r", repository])).stdout, /key trust/);
  });

  it("key list shows a key, and drill verify-report refuses an invented signature", async () => {
    await writeFile(join(home, "password"), "secret");
    const repository = ["-r", join(home, "backups"), "--password-file", join(home, "password")];
    await outputOf("init", ...repository);
    assert.match(await outputOf("key", "list", ...repository), /password/);
    const { code, stderr } = await runRelight(home, ["drill", "verify-report", "5f1c9a02-0d6b7e9c", ...repository]);
    assert.deepEqual([code, /no drill report found for this signature/.test(stderr)], [13, true]);
  });

  it("log and report tell the story of a stored repository", async () => {
    await cp(releasedSample("history"), join(home, "history"), { recursive: true });
    await writeFile(join(home, "history-password"), "second");
    const repository = ["-r", join(home, "history"), "--password-file", join(home, "history-password")];
    const period = ["--since", "2027-01-03", "--until", "2027-01-10"];
    assert.match(await outputOf("log", ...period, ...repository), /accident.*undo.*forget/s);
    const { code, stdout } = await runRelight(home, ["report", ...period, ...repository]);
    assert.deepEqual([code, /ORDERS +missed/i.test(stdout)], [3, true], stdout);
  });

  it("move replicas, watch a cluster, and remove its dead server", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    const [first = "", second = ""] = await on.fillReplicated("ORDERS", 3);
    await on.goodDay();
    const ledger = on.at("commands.json");
    const { url } = on.cluster.node(second);
    const access = ["--server", url, "--system-user", "sys", "--system-password", "sys", "--ledger", ledger];
    await using watch = WatchProcess.start(on, ["--json"], { ledger, url });
    await watch.remembers("ORDERS");
    await watch.stop();
    const whenSettled = (...words: readonly string[]): Promise<string> =>
      eventually(() => outputOf(...words, "--dry-run", ...access), 1_000).then(() => outputOf(...words, ...access));
    assert.match(await whenSettled("stream", "cluster", "peer-remove", "ORDERS", first, "--yes"), /ORDERS/);
    assert.match(await whenSettled("stream", "cluster", "move", "ORDERS", "--from", second), /ORDERS/);
    await on.cluster.node(first).kill();
    await eventually(
      () => outputOf("server", "raft", "peer-remove", first, "--dry-run", "--force", first, ...access),
      1_000,
    );
    await outputOf("cluster", "apply", "--gone", first, "--yes", ...access);
    assert.match(await outputOf("cluster", "status", ...access), /3 of 3 members/);
  });

  it("drill cluster recovers a cluster of its own, and removes no server", async () => {
    const { ok, servers, steps } = JSON.parse(await outputOf("drill", "cluster", "--json"));
    const removes = steps.some(({ kind }: { kind: string }) => kind === "peer-remove");
    assert.deepEqual([ok, servers, removes], [true, ["n1", "n2", "n3"], false]);
  });
});
