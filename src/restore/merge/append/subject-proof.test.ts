import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { SubjectProof } from "./subject-proof.ts";

it("a subject is unknown until one of its messages has been read back", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { api } = story.server.session;
  await createStream(api.connection, { name: "Q", subjects: ["q.*"] });
  const proof = new SubjectProof(api, await api.streamInfo("Q"));
  const message = { subject: "q.a", sequence: 7 } as Message;
  for (const subject of ["q.a", "q.a"]) await api.connection.request(subject);
  await api.request("STREAM.MSG.DELETE.Q", { seq: 1 });
  await proof.check(message, 1);
  assert.match(proof.notes.join(), /cannot check for subject mappings on q\.a/);
  await proof.check(message, 2);
  assert.deepEqual(proof.notes, []);
});
