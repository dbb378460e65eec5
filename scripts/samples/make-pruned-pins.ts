// Makes testdata/released/pruned-pins. Run it by hand, with a checkout of fa5bb589:
//   node scripts/samples/make-pruned-pins.ts <its directory>
// After two restarts with a memory stream, that release prunes a backup that its own `verify` and `copy` still look for.
import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { eventually } from "../../test/support/eventually.ts";
import { releasedSample } from "../../test/support/released-samples.ts";

const released = (path: string) => import(pathToFileURL(join(resolve(process.argv[2] ?? ""), path)).href);
const { RepositoryStory } = await released("test/support/repository-story.ts");
const { createStream } = await released("test/support/stream-setup.ts");
const { copySnapshots } = await released("src/maintenance/copy/copy-snapshots.ts");
const { Repository } = await released("src/repository/repository.ts");
const { DiskStore } = await released("src/repository/store/disk/disk-store.ts");
const { verifyRepository } = await released("src/repository/verify/verify-repository.ts");

for (const policy of ["whole", "per-stream"]) {
  await using story = await RepositoryStory.start("2.12", { encrypted: false });
  const { server, nc } = story.server;
  const copy = await Repository.init(new DiskStore(story.server.path("copy")), undefined);
  if (policy === "per-stream") await story.repository.enablePerStreamRetention();
  await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  const round = async (): Promise<void> => {
    await createStream(nc, { name: "SESSIONS", subjects: ["SESSIONS.>"], storage: "memory" });
    await story.publish("SESSIONS", 20);
    await story.publish("ORDERS", 1);
    await story.backUp();
  };
  await round();
  await copySnapshots(story.repository, copy, { tool: "relight test" });
  for (let restarts = 0; restarts < 2; restarts++) {
    const oldId = nc.info.server_id;
    await server.restart();
    await eventually(() => assert.notEqual(nc.info?.server_id ?? oldId, oldId));
    await round();
  }
  await round();
  await story.forgetAll();
  await round();
  assert.notDeepEqual((await verifyRepository(await story.open())).damages, []);
  for (const name of ["repository", "copy"])
    await cp(story.server.path(name), releasedSample(`pruned-pins/${policy}/${name}`), { recursive: true });
}
