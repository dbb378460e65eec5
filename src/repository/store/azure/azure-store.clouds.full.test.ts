import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { inspect } from "node:util";
import { ContainerClient, ContainerSASPermissions, generateBlobSASQueryParameters } from "@azure/storage-blob";
import { azureAccount, connectionString } from "../../../../test/support/clouds/azure-credentials.ts";
import { azureKey, type Emulator, startAzurite } from "../../../../test/support/clouds/emulators.ts";
import { type Answered, azureError, MeddlingProxy } from "../../../../test/support/clouds/meddling-proxy.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { azureStore } from "./azure-store.ts";

const dayMs = 24 * 3_600_000;
const containerOf = (address: string): string => address.slice("azure://".length);

function sasFor(address: string, letters = "rcwdl", lastsMs = dayMs): string {
  const permissions = ContainerSASPermissions.parse(letters);
  const expiresOn = new Date(Date.now() + lastsMs);
  return String(
    generateBlobSASQueryParameters({ containerName: containerOf(address), permissions, expiresOn }, azureKey),
  );
}

const withHeaders = (answer: Answered, headers: Record<string, string>): Answered => ({
  ...answer,
  headers: { ...answer.headers, ...headers },
});

describe("a store in Azure Blob Storage", () => {
  let emulator: Emulator;
  before(async () => {
    emulator = await startAzurite();
  });
  after(() => emulator[Symbol.asyncDispose]());
  const use = (credential: string, origin = emulator.origin): void => {
    process.env.AZURE_STORAGE_CONNECTION_STRING = connectionString(origin, credential);
  };

  describe("with a SAS for the container", () => {
    itIsAStore(async (refusesDeletions) => {
      const address = await emulator.makeBucket();
      use(`SharedAccessSignature=${sasFor(address, refusesDeletions ? "rcwl" : "rcwdl")}`);
      return { store: azureStore(address), async [Symbol.asyncDispose]() {} };
    });
  });

  it("says why credentials are refused, and shows none of them", async () => {
    const address = await emulator.makeBucket();
    const fails = async (credential: string, expected: RegExp, origin?: string): Promise<void> => {
      use(credential, origin);
      const writing = azureStore(address, { retryTimeoutMs: 0 }).put("config", Buffer.from("1"));
      const shown = inspect(await writing.catch((error: unknown) => error), { depth: 9 });
      assert.match(shown, expected);
      assert.doesNotMatch(shown, /sig=|SECRET|SharedKey /);
    };
    await fails("AccountKey=SECRETSECRET", /authentication failed.*STORE_DENIED.*account key/s);
    await fails(`SharedAccessSignature=${sasFor(address, "rl")}`, /access denied.*STORE_DENIED.*rcwdl/s);
    await fails(`SharedAccessSignature=${sasFor(address, "rcwdl", -dayMs)}`, /STORE_DENIED.*The SAS token expired at/s);
    await using echo = await MeddlingProxy.start();
    for (const status of [400, 503]) {
      echo.meddle = async ({ url }) => ({
        ...azureError(status, "Odd"),
        body: `<Error><Message>${url}</Message></Error>`,
      });
      await fails(`SharedAccessSignature=${sasFor(address)}`, /STORE_FAILED/, echo.origin);
    }
  });

  it("reads a file of credentials again when they are refused", async () => {
    await using proxy = await MeddlingProxy.start(emulator.origin);
    const address = await emulator.makeBucket();
    const url = (sas: string): string => `${proxy.origin}/${azureAccount.name}/${containerOf(address)}?${sas}\n`;
    await inTemporaryDirectory(async (directory) => {
      const file = join(directory, "azure.txt");
      writeFileSync(file, url(sasFor(address, "rl")));
      const store = azureStore(address, { azureCredentials: file });
      await store.list("");
      proxy.meddle = async ({ url }, forward) =>
        url.searchParams.get("sp") === "rl" ? azureError(403, "AuthenticationFailed") : await forward();
      writeFileSync(file, url(sasFor(address)));
      await store.put("config", Buffer.from("1"));
    });
  });

  it("notices the archive tier, and thaws a blob", async () => {
    emulator.use();
    const address = await emulator.makeBucket();
    const store = azureStore(address);
    await store.put("packs/1", Buffer.from("1"));
    const container = new ContainerClient(`${emulator.origin}/${azureAccount.name}/${containerOf(address)}`, azureKey);
    await container.getBlobClient("packs/1").setAccessTier("Archive");
    const [object = assert.fail()] = await store.list("");
    assert.deepEqual(object.archiveTier, { name: "Archive", isCertain: true });
    await assert.rejects(store.get("packs/1"), { code: "OBJECT_ARCHIVED" });
    assert.equal(await store.archive?.stateOf(object), "archived");
    await store.archive?.thaw(object, 7);
    assert.equal(await store.archive?.stateOf(object), "readable");
    assert.equal((await store.get("packs/1")).length, 1);
    await assert.rejects(async () => store.archive?.stateOf({ ...object, name: "packs/2" }), {
      code: "OBJECT_MISSING",
    });
  });

  it("does not list the folders of a hierarchical namespace", async () => {
    emulator.use();
    const address = await emulator.makeBucket();
    const container = new ContainerClient(`${emulator.origin}/${azureAccount.name}/${containerOf(address)}`, azureKey);
    await container.getBlockBlobClient("packs").upload("", 0, { metadata: { hdi_isfolder: "true" } });
    assert.deepEqual(await azureStore(address).list(""), []);
  });

  // Azurite has neither versions nor immutability. From here on, the proxy gives the answers that Azure documents.
  it("reads and lists versions", async () => {
    await using proxy = await MeddlingProxy.start();
    emulator.use(proxy.origin);
    const day = (at: number): string => new Date(at * dayMs).toUTCString();
    const blob = (name: string, id: number, created: number, isCurrent = false): string =>
      `<Blob><Name>${name}</Name><VersionId>${id}</VersionId>${isCurrent ? "<IsCurrentVersion>true</IsCurrentVersion>" : ""}` +
      `<Properties><Creation-Time>${day(created)}</Creation-Time><Last-Modified>${day(id)}</Last-Modified>` +
      "<Content-Length>1</Content-Length></Properties></Blob>";
    const blobs = [
      blob("config", 1, 1),
      blob("config", 2, 2, true),
      blob("keys/1", 3, 3),
      blob("snapshots/1", 4, 4),
      blob("snapshots/1", 5, 4, true),
    ];
    proxy.meddle = async ({ url }) => {
      const headers = { "x-ms-request-id": "1", etag: "1", date: day(9) };
      const version = url.searchParams.get("versionid") ?? (url.pathname.endsWith("config") ? "2" : "5");
      if (!url.searchParams.has("comp"))
        return { status: 200, headers: { ...headers, "x-ms-version-id": version }, body: version };
      const body = `<EnumerationResults><Blobs>${blobs.join("")}</Blobs></EnumerationResults>`;
      return { status: 200, headers: { ...headers, "content-type": "application/xml" }, body };
    };
    const store = azureStore("azure://backups");
    assert.equal(String(await store.get("config")), "2", "a repository that was made anew");
    assert.equal(String(await store.get("snapshots/1")), "4", "an overwritten object");
    assert.deepEqual(
      (await store.history?.list(""))?.map(
        ({ name, modified, isDeletion }) => `${name} ${isDeletion ? "-" : "+"}${+modified / dayMs}`,
      ),
      ["config +1", "config -2", "config +2", "keys/1 +3", "keys/1 -9", "snapshots/1 +4", "snapshots/1 +5"],
    );
    emulator.use();
    assert.equal(await azureStore(await emulator.makeBucket()).history?.list("packs/"), undefined);
  });

  it("renews the immutability of needed blobs, and says so if it cannot", async () => {
    await using proxy = await MeddlingProxy.start(emulator.origin);
    emulator.use(proxy.origin);
    const store = azureStore(await emulator.makeBucket());
    for (const name of ["packs/needed", "packs/spare"]) await store.put(name, Buffer.from(name));
    const now = new Date(Date.now() + dayMs);
    const renew = async () => await store.renewLocks?.(({ name }) => name === "packs/needed", now);
    assert.deepEqual(await renew(), { renewed: 0 });

    let setting = "x-ms-immutable-storage-with-versioning-enabled";
    let locked: Answered = { status: 200, headers: { "x-ms-request-id": "1" } };
    proxy.meddle = async ({ method, url }, forward) => {
      if (url.searchParams.get("comp") === "immutabilityPolicies") return locked;
      if (method !== "GET" && url.pathname.includes("packs")) return azureError(409, "BlobImmutableDueToPolicy");
      const until = new Date(Date.now() + 30 * dayMs).toUTCString();
      const policy = { "x-ms-immutability-policy-until-date": until, "x-ms-immutability-policy-mode": "locked" };
      return withHeaders(await forward(), method === "HEAD" ? policy : { [setting]: "true" });
    };
    assert.deepEqual(await renew(), { renewed: 1 });
    assert.deepEqual(
      proxy.asked
        .filter(({ url }) => url.searchParams.get("comp") === "immutabilityPolicies")
        .map(({ url, headers }) => [
          url.pathname.split("/").at(-1),
          headers["x-ms-immutability-policy-until-date"],
          headers["x-ms-immutability-policy-mode"],
        ]),
      [["needed", new Date(+now + 30 * dayMs).toUTCString(), "locked"]],
    );
    await assert.rejects(store.delete("packs/spare"), { code: "DELETION_REFUSED" });
    assert.deepEqual(
      (await store.list("")).map(({ name }) => name),
      ["packs/needed", "packs/spare"],
    );
    locked = azureError(403, "AuthorizationPermissionMismatch");
    await assert.rejects(renew, { code: "LOCKS_NOT_RENEWED", context: { renewed: 0 }, hint: /Data Owner/ });
    setting = "x-ms-has-immutability-policy";
    assert.match((await renew())?.warning ?? "", /version-level/);
  });
});
