import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BlockBlobClient, BlockBlobUploadOptions } from "@azure/storage-blob";
import { AzureContainer } from "../../../../test/support/clouds/azure-container.ts";
import { azureError } from "../../../../test/support/clouds/meddling-proxy.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { storeAsOf } from "../store-as-of.ts";
import { deleteBlob } from "./azure-deletions.ts";
import { azureStore } from "./azure-store.ts";

describe("a container of Azure with immutability", () => {
  itIsAStore(async (refusesDeletions) => {
    const container = await AzureContainer.start();
    container.pageSize = 2;
    if (refusesDeletions) container.level = "container";
    return { store: azureStore(container.address), [Symbol.asyncDispose]: () => container[Symbol.asyncDispose]() };
  });

  it("keeps the locked version of a deleted blob, and shows it only for an earlier time", async (context) => {
    context.mock.timers.enable({ apis: ["Date"], now: Date.now() });
    await using container = await AzureContainer.start();
    const store = azureStore(container.address);
    await store.put("keys/1", Buffer.from("key"));
    const before = new Date();
    context.mock.timers.tick(5_000);
    await store.delete("keys/1");
    context.mock.timers.tick(5_000);
    container.expireOldVersions();
    assert.equal(String(await storeAsOf(store, before).get("keys/1")), "key");
    await store.put("keys/2", Buffer.from("key"));
    await store.delete("keys/2");
    context.mock.timers.tick(5_000);
    await assert.rejects(storeAsOf(store, new Date(Date.now() - 2_000)).get("keys/2"), { code: "OBJECT_MISSING" });
  });

  it("names the role that a deletion takes, and changes nothing without it", async () => {
    await using container = await AzureContainer.start();
    container.isOwner = false;
    const store = azureStore(container.address);
    await store.put("keys/1", Buffer.from("key"));
    await assert.rejects(store.delete("keys/1"), { code: "DELETION_REFUSED", hint: /Data Owner/ });
    assert.equal(container.versions.get("keys/1")?.length, 1);
  });

  it("shows no empty blob after a deletion that was cut short, and a prune finishes it", async () => {
    await using container = await AzureContainer.start();
    const store = azureStore(container.address, { retryTimeoutMs: 0 });
    container.fault = ({ url }) =>
      url.search.includes("immutabilityPolicies") ? azureError(503, "ServerBusy") : undefined;
    for (const name of ["packs/1", "snapshots/hold-1"]) {
      await store.put(name, Buffer.from("first"));
      await assert.rejects(store.delete(name), { code: "STORE_FAILED" });
      await assert.rejects(store.get(name), { code: "OBJECT_MISSING" });
    }
    container.fault = () => undefined;
    assert.deepEqual(await store.list(""), []);
    await store.put("snapshots/hold-1", Buffer.from("again"));
    await store.renewLocks?.(() => true, new Date());
    const current = [...container.versions].filter(([, versions]) => versions.some(({ isCurrent }) => isCurrent));
    assert.deepEqual(
      current.map(([name]) => name),
      ["snapshots/hold-1"],
    );
  });
});

describe("the requests that delete a blob", () => {
  const locked = { code: "BlobImmutableDueToPolicy", statusCode: 409 };
  const legalHold = { code: "BlobImmutableDueToLegalHold", statusCode: 409 };
  const busy = { code: "ServerBusy", statusCode: 503 };
  const ok = undefined;
  /** `answers` has one entry for each request that must be sent. */
  const cases: Record<string, { answers: readonly (object | undefined)[]; error?: object }> = {
    "write no marker for an unlocked blob": { answers: [ok] },
    "write no marker over a legal hold": { answers: [legalHold], error: legalHold },
    "unlock only after the marker is written": { answers: [locked, ok, ok, ok] },
    "stop if the blob is already gone": { answers: [locked, { statusCode: 412 }] },
    "unlock nothing if the marker is rejected": { answers: [locked, { statusCode: 400 }], error: { reason: "locked" } },
    "unlock nothing if writing the marker fails": { answers: [locked, busy], error: busy },
    "leave a marker that may not be unlocked": { answers: [locked, ok, { statusCode: 403 }] },
    "report a failure to unlock": { answers: [locked, ok, busy], error: busy },
    "report a race as transient": { answers: [locked, ok, ok, locked], error: { reason: "transient" } },
    "report a failure to delete the marker": { answers: [locked, ok, ok, busy], error: busy },
  };
  for (const [name, { answers, error }] of Object.entries(cases)) {
    it(name, async () => {
      const requests: string[] = [];
      const send = async (request: string): Promise<void> => {
        const refusal = answers[requests.push(request) - 1];
        if (refusal) throw Object.assign(new Error(request), refusal);
      };
      const blob = {
        delete: () => send("delete"),
        deleteImmutabilityPolicy: () => send("unlock"),
        upload: (_body: string, _length: number, { conditions, immutabilityPolicy }: BlockBlobUploadOptions) =>
          send(`upload ${immutabilityPolicy?.policyMode} if ${conditions?.ifMatch}`),
      };
      const deletion = deleteBlob(blob as unknown as BlockBlobClient, new AbortController().signal);
      await (error ? assert.rejects(deletion, error) : deletion);
      assert.deepEqual(requests, ["delete", "upload Unlocked if *", "unlock", "delete"].slice(0, answers.length));
    });
  }
});
