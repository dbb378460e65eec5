import assert from "node:assert/strict";
import { it } from "node:test";
import { TestClock } from "../../test/support/test-clock.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { Repository } from "../repository/repository.ts";
import { s3Store } from "../repository/store/s3/s3-store.ts";
import { RepositoryView } from "./repository-view.ts";

it("an idle view reads the store's clock rarely, but at once when it may be wrong", async () => {
  await using server = await UnrulyS3.start();
  const repository = await Repository.init(s3Store("s3://backups", { endpoint: server.endpoint }), undefined);
  const time = new TestClock();
  let setMs = 0;
  const clock = Object.assign(new TestClock(), { monotonic: time.now, now: () => time.now() + setMs });
  const view = new RepositoryView(repository, undefined, { clock });
  const writesIn = async (minutes: number, options = {}): Promise<number> => {
    server.requests.length = 0;
    for (let done = 0; done < minutes; done++) {
      time.time += 60_000;
      await view.refresh(options);
    }
    return server.requests.filter(({ method }) => method === "PUT").length;
  };
  await view.refresh();
  assert.deepEqual([await writesIn(9), await writesIn(1)], [0, 1]);
  assert.equal(await writesIn(1, { force: true }), 1);
  view.outdate();
  assert.equal(await writesIn(2), 1);
  setMs = 3_600_000;
  assert.equal(await writesIn(2), 1);
});
