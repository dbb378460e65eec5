import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { scratchDirectory } from "../../src/system/files/scratch-directory.ts";
import { startInstallation } from "../support/accidents/installations/start-installation.ts";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { runRelight } from "../support/relight-process.ts";
import type { StreamFacts } from "../support/stream-info.ts";
import { createStream, purgeStream } from "../support/stream-setup.ts";
import { testedCases } from "../support/tested-versions.ts";

for (const kind of testedCases<"accounts" | "leaves">(["accounts"], "leaves")) {
  it(`KY-15: the undo of a purge takes later values from a mirror in another account or domain: ${kind}`, async () => {
    await using resources = new AsyncDisposableStack();
    const home = resources.use(await scratchDirectory()).path;
    const { victim, subscribers, setupFlags } = await startInstallation(kind, { version: "2.15", home, resources });
    const { tenant, external } = subscribers.find((subscriber) => subscriber.external) ?? assert.fail();
    const relight = async (...words: string[]): Promise<string> => {
      const { code, stdout, stderr } = await runRelight(home, [...words, "--repository", join(home, "repository")]);
      assert.equal(code, 0, stdout + stderr);
      return stdout + stderr;
    };
    const bucket = await RawBucket.create(victim.connection, "conf", { max_msgs_per_subject: 1 });
    const store = await RawObjectStore.create(victim.connection, "files");
    const streams = [bucket.stream, store.stream];
    for (const name of streams) {
      const config = { name: `COPY_${name}`, mirror: { name, external }, allow_rollup_hdrs: true };
      await createStream(tenant.connection, config);
    }
    await bucket.putAll({ changed: "old", deleted: "old", same: "old" });
    await store.put("changed", "old");
    await relight("init", "--no-encryption");
    await relight("backup", ...setupFlags);

    await bucket.putAll({ changed: "later", added: "later" });
    await bucket.delete("deleted");
    await store.put("changed", "later");
    for (const name of streams) {
      const { state } = await jsRequest<StreamFacts>(victim.connection, `STREAM.INFO.${name}`);
      await eventually(async () => {
        const copy = await jsRequest<StreamFacts>(tenant.connection, `STREAM.INFO.COPY_${name}`);
        assert.equal(copy.state.last_seq, state.last_seq);
      });
      await purgeStream(victim.connection, name);
    }

    const logins = setupFlags.filter((flag) => flag !== "--all-accounts");
    const plan = await relight("undo", `${victim.name}/${bucket.stream}`, "--yes", ...logins);
    assert.deepEqual(await bucket.values(), { changed: "later", added: "later", same: "old" }, plan);
    assert.match(plan, /using 2 values from mirror "\S+\/COPY_KV_conf"/);
    await relight("undo", `${victim.name}/${store.stream}`, "--yes", ...logins);
    assert.deepEqual(await store.contents(), { changed: "later" });
  });
}
