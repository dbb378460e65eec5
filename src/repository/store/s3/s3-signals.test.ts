import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { useS3Credentials } from "../../../../test/support/s3-credentials.ts";
import { openClient } from "./s3-client.ts";
import { sendUntil } from "./s3-signals.ts";

describe("requests that share the S3 client's middleware", () => {
  it("each end with their own signal", async () => {
    useS3Credentials();
    const waiting: ServerResponse[] = [];
    const allArrived = Promise.withResolvers<void>();
    await using server = createServer((_, response) => waiting.push(response) === 3 && allArrived.resolve());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { sdk, client } = await openClient({ endpoint, isPathStyle: true, encryption: {} });
    const controllers = [new AbortController(), new AbortController(), new AbortController()];
    const outcomes = controllers.map(({ signal }, index) =>
      sendUntil(
        client,
        signal,
      )(new sdk.GetObjectCommand({ Bucket: "bucket", Key: `key-${index}` })).then(
        ({ Body }) => Body?.transformToString(),
        (error: Error) => error.name,
      ),
    );
    await allArrived.promise;
    controllers[1]?.abort();
    for (const response of waiting) response.end(response.req.url?.split("?")[0]);
    const results = await Promise.all(outcomes);
    client.destroy();
    assert.deepEqual(results, ["/bucket/key-0", "AbortError", "/bucket/key-2"]);
  });
});
