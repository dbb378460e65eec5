import assert from "node:assert/strict";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { type Answered, jsonAnswer, MeddlingProxy, tlsFile } from "../../../../test/support/clouds/meddling-proxy.ts";
import { useNoRealCloud } from "../../../../test/support/clouds/no-real-cloud.ts";
import { startHttpProxy } from "../../../../test/support/http-proxy.ts";
import { azureStore } from "../azure/azure-store.ts";
import { gcsStore } from "../gcs/gcs-store.ts";
import type { Store } from "../store.ts";

useNoRealCloud();

const token = { access_token: "token", token_type: "Bearer", expires_in: 3_600, expires_on: 4_000_000_000 };

function answer({ pathname }: URL): Answered {
  if (/token/.test(pathname))
    return { ...jsonAnswer(token), headers: { "content-type": "application/json", "metadata-flavor": "Google" } };
  if (pathname.startsWith("/computeMetadata"))
    return { status: 200, headers: { "metadata-flavor": "Google" }, body: "googleapis.com" };
  if (pathname.startsWith("/storage/")) return jsonAnswer({ kind: "storage#objects" });
  const headers = { "content-type": "application/xml", "x-ms-request-id": "1" };
  return { status: 200, headers, body: "<EnumerationResults><Blobs/><NextMarker/></EnumerationResults>" };
}

interface Client {
  readonly name: string;
  /** The scheme of the mock, which serves both the tokens and the bucket. */
  readonly scheme: "http" | "https";
  variables(origin: string, directory: string): Readonly<Record<string, string>>;
  open(origin: string): Store;
}

function fileWith(directory: string, name: string, content: string): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

const openAzure = (): Store => azureStore("azure://container/nats", {});
const openGoogle = (gsEndpoint: string): Store => gcsStore("gs://bucket/nats", { gsEndpoint });

const clients: readonly Client[] = [
  {
    name: "Azure with a SAS",
    scheme: "http",
    variables: (origin) => ({ AZURE_STORAGE_SERVICE_ENDPOINT: `${origin}/account`, AZURE_STORAGE_SAS_TOKEN: "sig=1" }),
    open: openAzure,
  },
  {
    name: "Azure with a workload identity",
    scheme: "https",
    variables: (origin, directory) => ({
      AZURE_STORAGE_SERVICE_ENDPOINT: `${origin}/account`,
      AZURE_AUTHORITY_HOST: origin,
      AZURE_TENANT_ID: "tenant",
      AZURE_CLIENT_ID: "client",
      AZURE_FEDERATED_TOKEN_FILE: fileWith(directory, "assertion", "assertion"),
    }),
    open: openAzure,
  },
  {
    name: "Google with a token exchange",
    scheme: "https",
    variables: (origin, directory) => {
      const credentials = {
        type: "external_account",
        audience: "//iam.googleapis.com/locations/global/workforcePools/p/providers/p",
        subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
        token_url: `${origin}/token`,
        credential_source: { file: fileWith(directory, "assertion", "assertion") },
      };
      return { GOOGLE_APPLICATION_CREDENTIALS: fileWith(directory, "google.json", JSON.stringify(credentials)) };
    },
    open: openGoogle,
  },
  {
    name: "Google with a metadata server",
    scheme: "http",
    variables: (origin, directory) => ({
      GCE_METADATA_HOST: new URL(origin).host,
      METADATA_SERVER_DETECTION: "assume-present",
      CLOUDSDK_CONFIG: directory,
      HOME: directory,
    }),
    open: openGoogle,
  },
];

describe("the Azure and Google clients choose proxies as the S3 client does", () => {
  const authorities = getCACertificates();
  before(() => setDefaultCACertificates([readFileSync(tlsFile("ca.pem"), "utf8")]));
  after(() => setDefaultCACertificates(authorities));

  for (const { name, scheme, variables, open } of clients) {
    it(name, async (context) => {
      using directory = mkdtempDisposableSync(join(tmpdir(), "relight-test-"));
      await using server = await MeddlingProxy.start("", { tls: scheme === "https" });
      server.meddle = async ({ url }) =>
        /openid-configuration/.test(url.pathname) ? discovery(server.origin) : answer(url);
      const { port } = new URL(server.origin);
      await using proxy = await startHttpProxy(Number(port));
      const original = { ...process.env };
      context.after(() => {
        for (const key of Object.keys(process.env)) if (!(key in original)) delete process.env[key];
        Object.assign(process.env, original);
      });
      const list = async (NO_PROXY: string, url = proxy.url): Promise<void> => {
        Object.assign(process.env, variables(server.origin, directory.path), {
          HTTP_PROXY: url,
          HTTPS_PROXY: url,
          NO_PROXY,
        });
        assert.deepEqual(await open(server.origin).list("packs/"), []);
      };

      for (const exempt of ["127.0.0.0/8", `other.test 127.0.0.1:${port}`, "*"]) await list(exempt);
      assert.deepEqual(proxy.passed, []);
      const asked = server.asked.length;
      await assert.rejects(list("10.0.0.0/8", proxy.url.replace("ops:", "nobody:")), {
        message: /407|credentials|token/,
      });
      assert.equal(server.asked.length, asked, "a request has bypassed the proxy");
      await list("10.0.0.0/8");
      assert.notDeepEqual(proxy.passed, []);
    });
  }
});

const discovery = (origin: string): Answered =>
  jsonAnswer({
    issuer: `${origin}/tenant/v2.0`,
    authorization_endpoint: `${origin}/tenant/authorize`,
    token_endpoint: `${origin}/tenant/token`,
    jwks_uri: `${origin}/tenant/keys`,
  });
