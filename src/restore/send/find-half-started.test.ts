import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { answerMs, jsRequest } from "../../../test/support/js-request.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RecoveryCluster } from "../../../test/support/recovery-cluster.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { backupAccount } from "../../backup/account/backup-account.ts";
import { findHalfStarted } from "./find-half-started.ts";

describe("a consumer that is created while a cluster of 2.15 receives its work queue", () => {
  it("MG-22: is found through every server, and the others are not", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    const { nc } = on;
    const { config } = await createStream(nc, {
      name: "Q",
      subjects: ["Q.*"],
      retention: "workqueue",
      num_replicas: 3,
    });
    const consumer = (name: string) => ({ durable_name: name, filter_subject: `Q.${name}`, ack_policy: "explicit" });
    for (const name of ["early", "other"]) await createConsumer(nc, "Q", consumer(name));
    await publishAll(nc, Array(50).fill({ subject: "Q.early" }));
    await backupAccount(on.session, { directory: on.at("all"), tool: "test" });
    await on.session.api.deleteStream("Q");

    const { deliver_subject } = await jsRequest<{ deliver_subject: string }>(nc, "STREAM.RESTORE.Q", { config });
    // The cluster assigns it, although it says that there is no such stream.
    await assert.rejects(jsRequest(nc, "CONSUMER.CREATE.Q.early", { stream_name: "Q", config: consumer("early") }));
    for (const chunk of [readFileSync(on.at("all/Q/stream.arc.s2")), ""])
      await nc.request(deliver_subject, chunk, { timeout: answerMs });

    for (const { name, url } of on.cluster.servers) {
      await using session = await openTestSession(url);
      assert.deepEqual(await findHalfStarted({}, session.api, "Q", ["early", "other"]), ["early"], `through ${name}`);
    }
  });
});
