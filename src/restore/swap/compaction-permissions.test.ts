import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import type { Session } from "../../jetstream/session.ts";
import { Repository } from "../../repository/repository.ts";
import { probeSubjects } from "./plan-permissions.ts";

const deniedSubjects = { "no-purge": "$JS.API.STREAM.PURGE.S", "no-step-down": "$JS.API.STREAM.LEADER.STEPDOWN.S" };

for (const version of testedVersions(["2.10"], "2.9", "2.11", "2.12", "2.14")) {
  describe(`the permissions for the swap of a replicated memory stream on ${version}`, () => {
    let cluster: LocalCluster;
    let admin: Session;
    let scene: UndoScene;
    const login = (user: string) => openTestSession(cluster.node("n1").url.replace("//", `//${user}:x@`));

    before(async () => {
      const restricted = Object.entries(deniedSubjects).map(([user, subject]) => ({
        user,
        password: "x",
        permissions: { publish: { deny: [subject] } },
      }));
      const users = [{ user: "admin", password: "x" }, ...restricted];
      cluster = await LocalCluster.start({ version, accounts: [{ name: "APP", users }] });
      admin = await login("admin");
      const repository = await Repository.init(new MemoryStore(), undefined);
      scene = await new UndoScene("S", admin, repository).create({ storage: "memory" });
      // With this policy, every version republishes the messages.
      await createConsumer(scene.nc, "S", { durable_name: "reader", deliver_policy: "new" });
      await scene.publish(2);
      await scene.backUp();
      await scene.createAgain({ storage: "memory" });
      await scene.publish(1);
    });
    after(async () => {
      await admin?.[Symbol.asyncDispose]();
      await cluster?.stop();
    });

    it("are probed with requests that the server rejects", async (test) => {
      const readLeader = async () => (await admin.api.streamInfo("S")).cluster?.leader;
      const leader = await readLeader();
      const request = test.mock.method(scene.nc, "request");
      assert.equal(await probeSubjects(admin.api, Object.values(deniedSubjects)), undefined);
      const responses = await Promise.all(request.mock.calls.map(({ result }) => result));
      assert.deepEqual(
        responses.map((response) => response?.json<{ error?: { code: number } }>().error?.code),
        [400, 400],
      );
      assert.deepEqual([await readLeader(), await scene.texts()], [leader, ["m3"]]);
    });

    it("are required before anything is deleted", async () => {
      const { created } = await admin.api.streamInfo("S");
      for (const [user, subject] of Object.entries(deniedSubjects)) {
        await using session = await login(user);
        for (const ifExists of ["merge", "replace"] as const) {
          const result = await new UndoScene("S", session, scene.repository).mergeLatest({ ifExists });
          const { code, context } = "error" in result ? result.error : assert.fail(result.status);
          assert.deepEqual([code, context.subject], ["PERMISSION_DENIED", subject]);
          const info = await admin.api.streamInfo("S");
          assert.deepEqual([info.created, info.config.subjects, await scene.texts()], [created, ["S.>"], ["m3"]]);
        }
      }
    });
  });
}
