import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

describe("relight cluster on a single server", () => {
  for (const version of testedVersions(["2.10", "2.15"], "2.9")) {
    it(`${version}: all is well, with the system account and without`, async () => {
      await using server = await LocalServer.start({ version, systemAccount: true });
      await using session = await openTestSession(server.url);
      const nc = session.api.connection;
      await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
      await createConsumer(nc, "ORDERS", { durable_name: "pull" });
      await createConsumer(nc, "ORDERS", { durable_name: "push", deliver_subject: "nobody.listens" });
      await createStream(nc, { name: "TMP", subjects: ["tmp.>"], storage: "memory" });
      await inTemporaryDirectory(async (home) => {
        for (const flags of [[], ["--system-user", "sys", "--system-password", "sys"]]) {
          const run = (...words: string[]) => runRelight(home, ["--server", server.url, "cluster", ...words, ...flags]);
          const [status, doctor, verify] = await Promise.all([run("status"), run("doctor", "--once"), run("verify")]);
          assert.equal(status.code, 0, status.stdout);
          assert.match(status.stdout, /^ok {4}Meta group: none \(standalone server\)$/m);
          assert.equal(doctor.code, 0, doctor.stdout);
          assert.match(doctor.stdout, /^INFO D1: Some single-replica streams use memory storage/m);
          assert.equal(verify.code, 0, verify.stdout);
          // A single replica cannot differ from others.
          assert.equal(verify.stderr, "");
        }
      });
    });
  }
});
