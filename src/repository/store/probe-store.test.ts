import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { probeStore } from "./probe-store.ts";
import { openStore } from "./store-kinds.ts";

describe("probeStore", () => {
  it("leaves nothing behind, and notices a server that ignores If-None-Match", async () => {
    await using server = await UnrulyS3.start();
    const store = await openStore(`s3://${server.bucket}/nats`, { s3Endpoint: server.endpoint });
    assert.deepEqual(await probeStore(store), { deletes: true, overwrites: false });
    assert.equal(server.objects.size, 0);

    server.fault = ({ headers }) => {
      delete headers["if-none-match"];
      return undefined;
    };
    assert.deepEqual(await probeStore(store), { deletes: true, overwrites: true });
    assert.equal(server.objects.size, 0);
  });
});
