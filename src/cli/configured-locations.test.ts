import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { Repository } from "../repository/repository.ts";
import { openStore } from "../repository/store/store-kinds.ts";
import { findConfigured } from "./options/configured-locations.ts";

it("a command uses the settings of the configured location that it is given", () =>
  inTemporaryDirectory(async (home) => {
    await using main = await UnrulyS3.start();
    await using copy = await UnrulyS3.start();
    await using decoy = await UnrulyS3.start();
    const create = async (name: string, { endpoint }: UnrulyS3): Promise<string> => {
      const identity = await generateX25519Identity();
      const store = await openStore(`s3://backups/${name}`, { s3Endpoint: endpoint });
      await Repository.init(store, { recipients: [await identityToRecipient(identity)] });
      writeFileSync(join(home, name), identity, { mode: 0o600 });
      return `repository: ${store.address}, s3_endpoint: "${endpoint}", identity: ${join(home, name)}`;
    };
    const [own, offsite] = [await create("main", main), await create("copy", copy)];
    mkdirSync(join(home, "relight"));
    const file = `{ server: "127.0.0.1:1", ${own}, copies: { offsite: { ${offsite} } } }`;
    writeFileSync(join(home, "relight", "relight.yaml"), file);
    const variables = { AWS_ENDPOINT_URL: decoy.endpoint };
    for (const line of [
      "relight snapshots",
      "relight snapshots -r s3://backups/main/",
      "relight key rotate --dry-run -r s3://backups/copy",
      "RELIGHT_REPOSITORY=s3://backups/copy/ relight snapshots",
      `relight snapshots -r s3:${copy.endpoint}/backups/copy`,
      "relight snapshots --copy offsite && relight copy",
      "relight copy --to s3://backups/copy/",
      "relight copy -r s3://backups/copy --to s3://backups/main",
      "relight init -r local --no-encryption && relight copy -r local --to s3://backups/copy",
    ]) {
      const { code, stderr } = await pasteIntoShell(home, line, variables);
      assert.deepEqual([code, decoy.requests.length], [0, 0], `${line}\n${stderr}`);
    }
    await pasteIntoShell(home, "relight snapshots -r s3://backups/unlisted", variables);
    assert.ok(decoy.requests.length > 0);
  }));

it("of buckets with one name, a named server selects the configured one", () => {
  const repository = "s3://backups/nats";
  const configured = ["https://one.example", "https://two.example"].map((s3Endpoint) => ({ repository, s3Endpoint }));
  assert.equal(findConfigured(configured, { repository }), configured[0]);
  assert.equal(findConfigured(configured, { repository, s3Endpoint: "https://two.example/" }), configured[1]);
  assert.equal(findConfigured(configured, { repository: "s3:https://two.example/backups/nats" }), configured[1]);
  assert.equal(findConfigured(configured, { repository: "s3:https://three.example/backups/nats" }), undefined);
});
