import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { s3Error } from "../../../../test/support/amazon-bucket.ts";
import { SleeplessClock, TestClock } from "../../../../test/support/test-clock.ts";
import { UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import { Lease, renewEveryMs } from "../../leases/lease.ts";
import type { RemoteStore } from "../remote/remote-store.ts";
import { s3Store } from "./s3-store.ts";

describe("writing to S3", () => {
  for (const kind of ["honours", "ignores", "refuses", "rejects"]) {
    it(`RP-79: replaces no object on a server that ${kind} If-None-Match`, async () => {
      await using server = await UnrulyS3.start();
      server.fault = ({ headers }) => {
        if (kind === "refuses" && headers["if-none-match"]) return s3Error(501, "NotImplemented");
        if (kind === "rejects" && headers["if-none-match"]) return s3Error(400, "InvalidArgument");
        if (kind === "ignores") delete headers["if-none-match"];
        return undefined;
      };
      const open = (): RemoteStore => s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint });
      const store = open();
      await store.put("config", Buffer.from("first"));
      await store.now();
      for (const one of [store, open()])
        await assert.rejects(one.put("config", Buffer.from("second")), { code: "OBJECT_EXISTS" });
      assert.deepEqual(
        [...server.objects].map(([name, { bytes }]) => `${name} ${bytes}`),
        ["config first"],
      );
      server.requests.length = 0;
      await store.put("packs/1", Buffer.from("1"));
      assert.deepEqual(
        server.requests.map(({ method }) => method),
        kind === "honours" ? ["PUT"] : ["HEAD", "PUT"],
      );
    });
  }

  it("writes for a user who is refused whatever does not exist", async () => {
    await using server = await UnrulyS3.start();
    server.fault = ({ method, key }) =>
      method !== "PUT" && key !== "" && !server.objects.has(key) ? s3Error(403, "AccessDenied") : undefined;
    await s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint }).put("keys/1", Buffer.from("1"));
    assert.deepEqual([...server.objects.keys()], ["keys/1"]);
  });

  it("deletes a brief object by its version, also if the first attempt fails", async () => {
    await using server = await UnrulyS3.start();
    server.amazon.isVersioned = true;
    const store = s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint, clock: new SleeplessClock() });
    await store.putBrief("leases/1", Buffer.from("1"));
    let deletions = 0;
    server.fault = () => (deletions++ === 0 ? "busy" : undefined);
    await store.delete("leases/1");
    assert.deepEqual([deletions, server.amazon.versions.size], [2, 0]);
  });

  const buckets = [
    { kind: "with versions", lockedDays: undefined, denied: "", leavesMarkers: false },
    { kind: "with locks", lockedDays: 30, denied: "", leavesMarkers: false },
    {
      kind: "whose versions may not be deleted",
      lockedDays: 30,
      denied: "s3:DeleteObjectVersion",
      leavesMarkers: true,
    },
  ];
  for (const { kind, lockedDays, denied, leavesMarkers } of buckets) {
    it(`RP-75: renews a lease four times with nine requests, and lists no old delete markers, in a bucket ${kind}`, async () => {
      await using server = await UnrulyS3.start();
      const clock = new TestClock();
      clock.time = Date.now();
      server.clock = () => new Date(clock.now());
      Object.assign(server.amazon, { isVersioned: true, lockedDays }).denied.add(denied);
      const store = s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint, clock });
      const lease = new Lease(store, Buffer.from("one"), clock);
      const renew = async (times: number): Promise<number> => {
        for (let done = 0; done < times; done++, clock.time += renewEveryMs) assert.ok(await lease.ask());
        return [...server.amazon.versions.values()].flat().length;
      };
      const before = await renew(22);
      server.requests.length = 0;
      assert.equal((await renew(4)) - before, leavesMarkers ? 8 : 0);
      assert.equal(server.requests.length, 9);
      assert.equal(server.requests.find(({ key }) => key === "")?.query.get("start-after"), "leases/000000000012");
    });
  }
});
