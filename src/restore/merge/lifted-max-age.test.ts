import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { jsRequest } from "../../../test/support/js-request.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { UndoStage } from "../../../test/support/undo-stage.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { setAside, withoutAside, withoutExpiry } from "../../jetstream/set-aside-config.ts";

it("a blocked stream that does not expire gets its max_age back", () => {
  const config = { name: "S", subjects: ["S.>"], max_age: 365 * 86_400e9 } as StreamConfig;
  const blocked = withoutExpiry(setAside(config, "blocked"));
  assert.equal(blocked.max_age, 0);
  assert.deepEqual(withoutAside(blocked), config);
});

for (const version of testedVersions(["2.15"], "2.10", "2.12")) {
  it(`--lift-max-age restores every message of a stream that is expiring during the merge, on ${version}`, async () => {
    await using stage = await UndoStage.start({ version });
    await stage.create("S", { max_age: 60e9 });
    const startedAt = Date.now();
    let count = 0;
    for (; Date.now() - startedAt < 3_000; count++) await Promise.all([stage.nc.request("S.a", `${count}`), sleep(2)]);
    await stage.expect(0, "backup");
    const { config } = await jsRequest<StreamInfo>(stage.nc, "STREAM.INFO.S");
    const maxAge = (Date.now() - startedAt - 100) * 1e6;
    await jsRequest(stage.nc, "STREAM.UPDATE.S", { ...config, max_age: maxAge, duplicate_window: 0 });
    await sleep(300);

    await stage.expect(0, "restore", "latest", "S", "--if-exists", "merge", "--lift-max-age", "--yes");
    assert.equal((await readStream(stage.nc, "S")).messages.length, count);
  });
}
