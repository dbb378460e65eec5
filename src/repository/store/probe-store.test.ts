import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { isRelightError } from "../../errors.ts";
import { probeStore } from "./probe-store.ts";
import { openStore } from "./store-kinds.ts";

describe("probeStore", () => {
  it("leaves nothing behind, and rejects a server that ignores If-None-Match", async () => {
    await using server = await UnrulyS3.start();
    const store = await openStore(`s3://${server.bucket}/nats`, { s3Endpoint: server.endpoint });
    assert.deepEqual(await probeStore(store), { deletes: true });
    assert.equal(server.objects.size, 0);

    server.fault = ({ headers }) => {
      delete headers["if-none-match"];
      return undefined;
    };
    await assert.rejects(
      () => probeStore(store),
      (error) => isRelightError(error, "STORE_FAILED") && /overwrites/.test(error.message),
    );
    assert.equal(server.objects.size, 0);
  });
});
