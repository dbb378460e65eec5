import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

it("status warns of a name in `include` that has no backup, until it is corrected", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  for (const name of ["ORDERS", "PAYMENTS", "KV_conf"]) await createStream(server.nc, { name });
  const file = server.path("relight.yaml");
  const statusAfterBackup = async (include: string) => {
    writeFileSync(file, `server: ${server.server.url}\nrepository: repository\ninclude: ${include}\n`);
    await runRelight(server.directory, ["backup", "--agent-config", file]);
    return await runRelight(server.directory, ["status", "--agent-config", file]);
  };
  const misspelt = await statusAfterBackup("[ORDERS, PAYMNTS]");
  assert.equal(misspelt.code, 3, misspelt.stdout);
  assert.match(misspelt.stdout, /PAYMNTS.*relight agent --check/s);
  assert.doesNotMatch(misspelt.stdout, /is protected/);
  const misspeltPattern = await statusAfterBackup("[ORDERS, 'PAYMNT*']");
  assert.equal(misspeltPattern.code, 3, misspeltPattern.stdout);
  assert.match(misspeltPattern.stdout, /No backup found for PAYMNT\*/);
  const corrected = await statusAfterBackup("[ORDERS, 'PAYMENT*']");
  assert.equal(corrected.code, 0, corrected.stdout);
  const withBucketName = await statusAfterBackup("[ORDERS, 'PAYMENT*', conf]");
  assert.equal(withBucketName.code, 0, withBucketName.stdout);
  assert.match(withBucketName.stdout, /3 streams are protected/);
});
