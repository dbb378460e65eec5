import assert from "node:assert/strict";
import { it } from "node:test";
import { refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";

it("MG-30: refuses to create a stream that an interrupted merge has deleted, but only in that account", async () => {
  const scene = new MergeScene();
  const { server } = scene;
  scene.publish(2);
  const backup = await scene.backUp();
  scene.stream.purge();
  scene.publish(1);
  let isFailing = true;
  server.intercept(
    /STREAM\.RESTORE\.ORDERS$/,
    (proceed) => (isFailing && !server.streams.has("ORDERS") ? refuse(proceed) : proceed()),
    { times: 1_000 },
  );
  await scene.undo();
  isFailing = false;

  for (const ifExists of ["fail", "skip"] as const) {
    const result = await scene.undo({ ifExists }, { sources: [scene.source(backup)] });
    assert.match(outcomeText(result), /^RESTORE_REFUSED: .*unfinished undo or merge with saved messages/);
    assert.equal(server.streams.has("ORDERS"), false);
  }

  const other = new MergeScene();
  other.server.accountName = "OTHER";
  other.server.streams.clear();
  const options = { sources: [scene.source(backup)], repository: scene.repository, accountChoice: "flag" } as const;
  assert.equal(outcomeText(await other.undo({ ifExists: "fail" }, options)), "restored");
});
