import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { s3Error, UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { claimPlace } from "../claim-place.ts";
import { probeStore } from "../probe-store.ts";
import type { Store } from "../store.ts";
import { s3Store } from "./s3-store.ts";

for (const minutes of [10, -10, 60]) {
  describe(`an S3 server whose clock is ${minutes} minutes ahead of this host`, () => {
    async function start(): Promise<UnrulyS3> {
      const server = await UnrulyS3.start();
      server.checksTime = true;
      server.clock = () => new Date(Date.now() + minutes * 60_000);
      return server;
    }
    const storeOn = ({ bucket, endpoint }: UnrulyS3): Store =>
      s3Store(`s3://${bucket}/nats`, { endpoint, clock: new SleeplessClock() });

    it("passes the tests of init and check, and reports a missing object", async () => {
      await using server = await start();
      await using place = await claimPlace(storeOn(server));
      assert.equal(place.overwrites, false);
      assert.deepEqual(await probeStore(storeOn(server)), { deletes: true, overwrites: false });
      await assert.rejects(storeOn(server).get("config"), { code: "OBJECT_MISSING" });
    });

    it("reports a missing permission, and retries only the request that was signed with the wrong time", async () => {
      await using server = await start();
      server.fault = () => s3Error(403, "AccessDenied");
      await assert.rejects(storeOn(server).list(""), { code: "STORE_DENIED" });
      assert.equal(server.requests.length, 2);
    });
  });
}
