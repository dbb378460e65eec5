import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, describe, it } from "node:test";
import { stepOf } from "../../../../test/support/check-plan.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failWith } from "../../../../test/support/scripted-steps.ts";
import {
  backup,
  mirrorOf,
  now,
  remembered,
  replicated,
  sketchRequest,
  three,
} from "../../../../test/support/sketch-situation.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { WrittenRepository } from "../../../../test/support/written-repository.ts";
import { RelightError } from "../../../errors.ts";
import { RepositoryJournal } from "../../../restore/journal/repository-journal.ts";
import { noteBegun } from "../../plan/record-step.ts";
import { viewOf } from "../../plan/view.ts";
import { deleteStub } from "./delete-stub.ts";
import type { StepContext } from "./step-context.ts";

const server = await StoryServer.start("2.10");
const { api } = server.session;
const timeout = (): Promise<never> => Promise.reject(new RelightError("TIMEOUT", "no answer"));

/** A stub with one message that the plan has not seen. */
async function stub(name: string) {
  await createStream(server.nc, { name, subjects: [name] });
  const empty = await api.streamInfo(name);
  await server.nc.request(name, "new", { timeout: 60_000 });
  const streams = [replicated(name, ["+n1"], "n1", { lastSeq: 0 })];
  const situation = { servers: three, streams, memory: [remembered(name, ["n1"])], backups: [backup(name)] };
  const step = stepOf(situation, `delete-stub:APP/${name}`);
  const request = sketchRequest(situation);
  let ledger = noteBegun(request.ledger, step, now);
  const context: StepContext = {
    step,
    view: viewOf({ ...request, ledger }),
    system: server.nc,
    account: server.session,
    newBackups: server.path(name),
    tool: "test",
    signal: undefined,
    say: () => {},
    note: async (change) => {
      ledger = change(ledger);
    },
  };
  return { context, empty, saved: () => ledger.streams[0]?.owed?.meanwhile?.map(({ messages }) => messages) };
}

describe("the deletion of a stub", () => {
  after(() => server[Symbol.asyncDispose]());

  for (const slow of ["streamInfo", "updateStream"] as const) {
    it(`CA-15: does not happen if ${slow} gets no answer`, async ({ mock }) => {
      const { context } = await stub(slow);
      // The block is tried three times, and each attempt sends its update three times.
      mock.method(api, slow, timeout, { times: slow === "updateStream" ? 9 : 1 });
      await assert.rejects(deleteStub(context), { code: "TIMEOUT" });
      assert.equal((await api.streamInfo(slow)).state.messages, 1);
    });
  }

  it("CA-15: saves a message that arrives after the stub was seen empty", async ({ mock }) => {
    const { context, empty, saved } = await stub("LATE");
    mock.method(api, "streamInfo", async () => ({ ...empty, cluster: { leader: "n1" } }), { times: 1 });
    await deleteStub(context);
    assert.deepEqual(saved(), [1]);
  });

  it("CA-20: saves to a directory only if the repository is read-only and the operator has named one", async () => {
    const { context, saved } = await stub("READ_ONLY");
    const repository = (await WrittenRepository.init()).open({ put: failWith("STORE_FAILED") });
    const journal = await RepositoryJournal.open(repository, server.session);
    const snapshots = async () => ({ repository, journal });
    // Without `snapshots`, the repository is a view of an earlier time.
    for (const readOnly of [{ repository, snapshots }, { repository }]) {
      await assert.rejects(deleteStub({ ...context, ...readOnly }), { hint: /--safety-dir \S+$/ });
      assert.deepEqual([saved(), (await api.streamInfo("READ_ONLY")).state.messages], [undefined, 1]);
    }
    await deleteStub({ ...context, repository, snapshots, choices: { safetyDirectory: context.newBackups } });
    assert.deepEqual([saved(), await api.findStream("READ_ONLY")], [[1], undefined]);
  });

  it("CA-15: leaves it to a mirror to copy its newer messages again, under the sequences of its origin", async () => {
    await stub("ORIGIN");
    const { context, saved } = await stub("COPY");
    await api.deleteStream("COPY");
    await createStream(server.nc, { name: "COPY", mirror: { name: "ORIGIN" } });
    await eventually(async () => assert.equal((await api.streamInfo("COPY")).state.messages, 1));
    await deleteStub(context);
    assert.equal(saved(), undefined);
  });

  it("CA-15: keeps what a mirror has copied after the end of its backup, since its origin may have dropped that", async () => {
    await createStream(server.nc, { name: "AHEAD", subjects: ["AHEAD"], first_seq: 501 });
    await server.nc.request("AHEAD", "new", { timeout: 60_000 });
    const { context, saved } = await stub("FOLLOWER");
    await api.deleteStream("FOLLOWER");
    await createStream(server.nc, { name: "FOLLOWER", mirror: { name: "AHEAD" } });
    await eventually(async () => assert.equal((await api.streamInfo("FOLLOWER")).state.messages, 1));
    await deleteStub(context);
    assert.deepEqual(saved(), [1]);
  });

  it("CP-135: skips the safety backup of a damaged mirror only with --allow-loss", async () => {
    await stub("SOURCE_OF_DAMAGED");
    for (const isReleased of [false, true]) {
      const name = `DAMAGED_${isReleased}`;
      const { context } = await stub(name);
      await api.deleteStream(name);
      await createStream(server.nc, { name, mirror: { name: "SOURCE_OF_DAMAGED" } });
      await eventually(async () => assert.equal((await api.streamInfo(name)).state.messages, 1));
      const state = { messages: 26, bytes: 1, firstSeq: 1, lastSeq: 1, deleted: 0 };
      const streams = [mirrorOf("SOURCE_OF_DAMAGED", replicated(name, ["+n1"], "n1", { state }))];
      const words = { ifExists: "merge", released: isReleased ? [`APP/${name}`] : [] } as const;
      await deleteStub({ ...context, view: viewOf(sketchRequest({ servers: three, streams, words })) });
      assert.equal(await api.findStream(name), undefined);
      assert.equal(existsSync(context.newBackups), !isReleased);
    }
  });

  it("CA-15: has an interest stream keep its messages for a copy whose stub does not exist", async () => {
    await createStream(server.nc, { name: "KEEPS", subjects: ["KEEPS"], retention: "interest" });
    const { context } = await stub("ITS_COPY");
    await api.deleteStream("ITS_COPY");
    const streams = [replicated("KEEPS", ["+n1"], "n1")];
    const memory = [remembered("ITS_COPY", ["n1"], { origins: ["KEEPS"] })];
    await deleteStub({ ...context, view: viewOf(sketchRequest({ servers: three, streams, memory })) });
    await server.nc.request("KEEPS", "new", { timeout: 60_000 });
    assert.equal((await api.streamInfo("KEEPS")).state.messages, 1);
  });

  it("CA-15: keeps each message once if a run was killed after it saved them", async () => {
    const { context, saved } = await stub("TWICE");
    const die = (): Promise<never> => Promise.reject(new RelightError("CANCELLED", "killed"));
    await assert.rejects(deleteStub({ ...context, note: (change) => context.note(change).then(die) }));
    await deleteStub({ ...context, newBackups: server.path("again") });
    assert.deepEqual(saved(), [1]);
  });
});
