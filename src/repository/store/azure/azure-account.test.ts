import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { findAccount } from "./azure-account.ts";

const found = async (env: NodeJS.ProcessEnv, azureAccount?: string): Promise<string> => {
  const { endpoint, name, key, sas } = await findAccount("azure://backups", { azureAccount }, env);
  return [endpoint, name, key ?? sas ?? "identity"].join(" ");
};
const usual = "https://one.blob.core.windows.net one";

describe("the Azure account", () => {
  it("comes from every form of connection string, or a SAS URL", async () => {
    for (const [text, expected] of [
      [
        "DefaultEndpointsProtocol=https;AccountName=one;AccountKey=a+b/c==;EndpointSuffix=core.windows.net",
        `${usual} a+b/c==`,
      ],
      [" accountname=one; accountkey=key;\r\n", `${usual} key`],
      ["AccountName=one;EndpointSuffix=core.chinacloudapi.cn", "https://one.blob.core.chinacloudapi.cn one identity"],
      ["BlobEndpoint=https://one.blob.core.windows.net/;SharedAccessSignature=?sv=1&sig=x", `${usual} sv=1&sig=x`],
      ["BlobEndpoint=http://127.0.0.1:1/one;AccountKey=key", "http://127.0.0.1:1/one one key"],
      ["https://one.blob.core.windows.net/backups?sr=c&sig=x\n", `${usual} sr=c&sig=x`],
      ["https://one.blob.core.windows.net/?ss=b&sig=x", `${usual} ss=b&sig=x`],
      ["UseDevelopmentStorage=true", " devstoreaccount1 identity"],
    ]) {
      assert.equal(await found({ AZURE_STORAGE_CONNECTION_STRING: text }), expected);
    }
  });

  it("comes from the variables of Azure's command line", async () => {
    assert.equal(await found({ AZURE_STORAGE_ACCOUNT: "one", AZURE_STORAGE_KEY: "key" }), `${usual} key`);
    assert.equal(await found({ AZURE_STORAGE_SAS_TOKEN: "?sig=x" }, "one"), `${usual} sig=x`);
    await assert.rejects(found({}), { code: "USAGE", hint: /AZURE_STORAGE_CONNECTION_STRING/ });
  });

  it("does not get the credentials of another account", async () => {
    const env = { AZURE_STORAGE_ACCOUNT: "two", AZURE_STORAGE_SAS_TOKEN: "sig=x" };
    const both = { ...env, AZURE_STORAGE_CONNECTION_STRING: "AccountName=two;AccountKey=key" };
    assert.equal(await found(both, "one"), `${usual} identity`);
  });

  it("is refused without quoting what was given", async () => {
    for (const env of [
      { AZURE_STORAGE_CONNECTION_STRING: "SECRET==" },
      { AZURE_STORAGE_CONNECTION_STRING: "BlobEndpoint=SECRET" },
      { AZURE_STORAGE_ACCOUNT: "SECRET==" },
    ]) {
      const shown = inspect(await found(env).catch((error: unknown) => error));
      assert.match(shown, /CREDENTIALS_INVALID/);
      assert.doesNotMatch(shown, /SECRET/);
    }
  });
});
