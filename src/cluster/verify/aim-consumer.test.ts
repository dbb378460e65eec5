import assert from "node:assert/strict";
import { it } from "node:test";
import { failWith, ScriptedConnection } from "../../../test/support/scripted-steps.ts";
import { type AimOptions, aimConsumer } from "./aim-consumer.ts";

it("verification deletes exactly the temporary consumers that it has created", async () => {
  const server = new ScriptedConnection();
  const responses = [failWith("TIMEOUT"), () => ({ cluster: { leader: "n2" } }), () => ({ cluster: { leader: "n1" } })];
  server.handlers["CONSUMER.CREATE"] = () => responses.shift()?.();
  const consumer = await aimConsumer({
    api: server.session.api,
    stream: "ONE",
    server: "n1",
    replicas: 3,
    from: 1,
    limits: {},
  } as AimOptions);
  assert.ok(consumer.kind === "aimed");
  await consumer[Symbol.asyncDispose]();
  const creations = new Set(
    server.subjects.filter((subject) => subject.startsWith("CONSUMER.CREATE.ONE.relight_verify_")),
  );
  assert.equal(creations.size, 3);
  assert.deepEqual(
    server.subjects,
    [...creations].flatMap((subject) => [subject, subject.replace("CREATE", "DELETE")]),
  );
});
