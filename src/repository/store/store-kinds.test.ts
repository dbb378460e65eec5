import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { clientFile, cloudClients } from "../../../scripts/package/client-files.ts";
import { connectionString } from "../../../test/support/clouds/azure-credentials.ts";
import { azureError, MeddlingProxy } from "../../../test/support/clouds/meddling-proxy.ts";
import { useNoRealCloud } from "../../../test/support/clouds/no-real-cloud.ts";
import { startRelight, testedBinary } from "../../../test/support/relight-process.ts";
import { useS3Credentials } from "../../../test/support/s3-credentials.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { openStore } from "./store-kinds.ts";

describe("the kinds of store", () => {
  it("refuse an address that is malformed or holds credentials, and do not show those", async () => {
    for (const [address, expected] of [
      ["ftp://host/nats", /expected a directory, s3:.*azure:.* or gs:/],
      ["azure://", /expected azure:/],
      ["azure://account.blob.core.windows.net/backups", /--azure-account/],
      ["gs://bucket/a/../b", /expected gs:/],
      ["gs://user:hush@bucket", /GOOGLE_APPLICATION_CREDENTIALS/],
      ["s3://key:hush@bucket", /AWS_ACCESS_KEY_ID/],
      ["azure://backups/nats?sv=1&sig=hush", /AZURE_STORAGE_SAS_TOKEN/],
      ["https://one.blob.core.windows.net/backups?sig=hush", /AZURE_STORAGE_SAS_TOKEN/],
      ["AccountKey=hush;AccountName=one", /AZURE_STORAGE_CONNECTION_STRING/],
    ] as const) {
      const shown = inspect(await openStore(address).catch((error: unknown) => error));
      assert.match(shown, /USAGE/);
      assert.match(shown, expected);
      assert.doesNotMatch(shown, /hush/);
    }
  });

  const skip = testedBinary !== undefined && "the one file has no packages; its own tests count what it reads";
  it("load only the client of the cloud that is used, and none for a directory", { skip }, async () => {
    await using server = await MeddlingProxy.start();
    server.meddle = async () => azureError(403, "AuthenticationFailed");
    useNoRealCloud();
    useS3Credentials();
    Object.assign(process.env, {
      AWS_ENDPOINT_URL_S3: server.origin,
      AWS_REGION: "us-east-1",
      STORAGE_EMULATOR_HOST: server.origin,
      AZURE_STORAGE_CONNECTION_STRING: connectionString(server.origin),
      NODE_OPTIONS: `${process.env.NODE_OPTIONS} --import=${new URL("../../../test/support/note-imports.ts", import.meta.url)}`,
    });
    await inTemporaryDirectory(async (home) => {
      const clientsOf = async (address: string, code: number): Promise<readonly string[]> => {
        const run = await startRelight(home, ["init", "--no-encryption", "-r", address]).ended;
        assert.equal(run.code, code, run.stderr);
        const imports = readFileSync(join(home, "imports.txt"), "utf8");
        return cloudClients.filter((one) => imports.includes(one) || imports.includes(clientFile(one)));
      };
      assert.deepEqual(await clientsOf(join(home, "backups"), 0), []);
      assert.deepEqual(await clientsOf("s3://backups", 14), ["@aws-sdk/client-s3"]);
      assert.deepEqual(await clientsOf("azure://backups", 14), ["@azure/storage-blob"]);
      assert.deepEqual(await clientsOf("gs://backups", 14), ["@google-cloud/storage"]);
    });
  });
});
