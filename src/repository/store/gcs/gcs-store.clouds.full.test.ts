import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { inspect } from "node:util";
import { type Emulator, startFakeGcs } from "../../../../test/support/clouds/emulators.ts";
import { googleError, jsonAnswer, MeddlingProxy } from "../../../../test/support/clouds/meddling-proxy.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import type { Store } from "../store.ts";
import { gcsStore } from "./gcs-store.ts";

const dayMs = 24 * 3_600_000;
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

describe("a store in Google Cloud Storage", () => {
  let emulator: Emulator;
  before(async () => {
    emulator = await startFakeGcs();
  });
  after(() => emulator[Symbol.asyncDispose]());

  /** Writes without a condition, as another program would. */
  async function overwrite({ address }: Store, name: string, body: string): Promise<void> {
    const query = new URLSearchParams({ uploadType: "media", name });
    const url = `${emulator.origin}/upload/storage/v1/b/${address.slice("gs://".length)}/o?${query}`;
    assert.ok((await fetch(url, { method: "POST", body })).ok);
  }

  it("takes STORAGE_EMULATOR_HOST with and without a scheme or a path, and sends it no token", async () => {
    await using proxy = await MeddlingProxy.start(emulator.origin);
    const address = await emulator.makeBucket();
    for (const host of [proxy.origin, proxy.origin.replace("http://", ""), `${proxy.origin}/storage/v1/`]) {
      emulator.use(host);
      assert.deepEqual(await gcsStore(address, { gsCredentials: "/not/read" }).list(""), []);
    }
    assert.deepEqual(
      proxy.asked.map(({ headers }) => headers.authorization),
      [undefined, undefined, undefined],
    );
  });

  it("reads the original of an object that was overwritten, and the versions of one that was deleted", async () => {
    emulator.use();
    const store = gcsStore(await emulator.makeBucket({ versioned: true }));
    await store.put("packs/1", Buffer.from("the original"));
    assert.equal(text(await store.get("packs/1")), "the original");
    await overwrite(store, "packs/1", "junk");
    assert.equal(text(await store.get("packs/1")), "the original");
    assert.equal(text(await store.get("packs/1", { offset: 8, length: 4 })), "inal");
    await store.delete("packs/1");
    await assert.rejects(store.get("packs/1"), { code: "OBJECT_MISSING" });
    const versions = (await store.history?.list("packs/")) ?? [];
    assert.deepEqual(
      versions.map(({ bytes, isDeletion }) => (isDeletion ? "deleted" : bytes)),
      [12, 4, "deleted"],
    );
    assert.equal(text((await store.history?.get(versions[0] ?? assert.fail())) ?? assert.fail()), "the original");
    assert.deepEqual(await store.history?.list("keys/"), []);
    assert.equal(await gcsStore(await emulator.makeBucket()).history?.list(""), undefined);
  });

  // The emulator has no retention. The proxy gives the answers that Google documents.
  it("renews the retention of the needed originals, and says so if it cannot", async () => {
    await using proxy = await MeddlingProxy.start(emulator.origin);
    emulator.use(proxy.origin);
    const store = gcsStore(await emulator.makeBucket({ versioned: true }));
    for (const name of ["packs/needed", "packs/spare", "packs/longer"]) await store.put(name, Buffer.from(name));
    const [original] = (await store.history?.list("packs/needed")) ?? [];
    await overwrite(store, "packs/needed", "junk");
    const now = await store.now();
    const renew = async () => await store.renewLocks?.(({ name }) => name !== "packs/spare", now);
    assert.deepEqual(await renew(), { renewed: 0 });

    const retentionPolicy = { retentionPeriod: String(30 * 86_400), isLocked: true };
    const answers = {
      bucket: jsonAnswer({ retentionPolicy, objectRetention: { mode: "Enabled" } }),
      patch: jsonAnswer({}),
    };
    const longer = { mode: "Locked", retainUntilTime: new Date(+now + 99 * dayMs) };
    proxy.meddle = async ({ method, url }, forward) => {
      if (method === "PATCH") return answers.patch;
      if (method === "DELETE") return googleError(403, "retentionPolicyNotMet");
      if (!url.pathname.endsWith("/o")) return answers.bucket;
      const answer = await forward();
      const listing = JSON.parse(String(answer.body)) as { readonly items?: { name: string; retention?: object }[] };
      for (const item of listing.items ?? []) if (item.name === "packs/longer") item.retention = longer;
      return { ...answer, body: JSON.stringify(listing) };
    };
    assert.deepEqual(await renew(), { renewed: 2 });
    const patches = proxy.asked.filter(({ method }) => method === "PATCH");
    const retention = { mode: "Locked", retainUntilTime: new Date(+now + 30 * dayMs).toISOString() };
    assert.deepEqual(
      patches.map(({ url, body }) => [url.pathname.split("/").at(-1), url.search, JSON.parse(String(body))]),
      [["packs%2Fneeded", `?generation=${original?.version}`, { retention }]],
    );
    await assert.rejects(store.delete("packs/spare"), { code: "DELETION_REFUSED" });
    assert.equal((await store.list("packs/spare")).length, 1);

    answers.patch = googleError(403, "forbidden");
    await assert.rejects(renew, { code: "LOCKS_NOT_RENEWED", context: { renewed: 1 }, hint: /setRetention/ });
    answers.bucket = jsonAnswer({ retentionPolicy });
    assert.match((await renew())?.warning ?? "", /Enable object retention/);
    answers.bucket = googleError(403, "forbidden");
    await assert.rejects(renew, { code: "LOCKS_NOT_RENEWED", hint: /storage\.buckets\.get/ });
    assert.deepEqual(await store.renewLocks?.(({ name }) => name === "packs/spare", now), { renewed: 0 });
  });

  it("gets a token for a workload identity, gets a new one when that is refused, and shows no secret", async (t) => {
    const warn = t.mock.method(console, "warn");
    await using proxy = await MeddlingProxy.start(emulator.origin);
    const address = await emulator.makeBucket();
    let valid = "SECRET-1";
    proxy.meddle = async ({ url, headers, body }, forward) => {
      if (url.pathname !== "/token") {
        return headers.authorization === `Bearer for-${valid}` ? await forward() : googleError(401, "authError");
      }
      const subject = new URLSearchParams(String(body)).get("subject_token");
      if (subject === "SECRET-refused") return jsonAnswer({ error: "invalid_grant" }, 400);
      return jsonAnswer({ access_token: `for-${subject}`, token_type: "Bearer", expires_in: 3600 });
    };
    await inTemporaryDirectory(async (directory) => {
      const file = join(directory, "google.json");
      const token = join(directory, "token");
      const fails = async (options: object, message: RegExp): Promise<void> => {
        const listing = gcsStore(address, { gsEndpoint: proxy.origin, ...options }).list("");
        await assert.rejects(listing, (error: Error) => message.test(error.message) && !/SECRET/.test(inspect(error)));
      };
      t.mock.property(process, "env", { ...process.env, HOME: directory });
      await fails({}, /no Google Cloud credentials found/);
      const identity = {
        type: "external_account",
        audience: "//iam.example/pool",
        token_url: `${proxy.origin}/token`,
        subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
        credential_source: { file: token },
      };
      writeFileSync(file, JSON.stringify(identity));
      writeFileSync(token, valid);
      await gcsStore(address, { gsEndpoint: proxy.origin, gsCredentials: file }).put("keys/1", Buffer.from("1"));
      process.env.GOOGLE_APPLICATION_CREDENTIALS = file;
      const store = gcsStore(address, { gsEndpoint: proxy.origin });
      assert.equal(text(await store.get("keys/1")), "1");
      valid = "SECRET-2";
      await fails({}, /authentication failed/);
      writeFileSync(token, valid);
      await store.put("keys/2", Buffer.from("2"));
      writeFileSync(token, "SECRET-refused");
      await fails({}, /failed to get .* access token.*invalid_grant/);
      writeFileSync(file, '{"private_key": SECRET}');
      await fails({}, /credentials file does not contain valid/);
      await fails({ gsCredentials: file }, /google\.json does not contain valid/);
      await fails({ gsCredentials: `${file}x` }, /google\.jsonx does not exist/);
    });
    assert.equal(warn.mock.callCount(), 0);
  });
});
