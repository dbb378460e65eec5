import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { Answer } from "../../../../test/support/amazon-bucket.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { UnrulyS3 } from "../../../../test/support/unruly-s3.ts";
import type { RelightError } from "../../../errors.ts";
import type { Store } from "../store.ts";
import { s3Store } from "./s3-store.ts";

const untrusted: Answer = {
  status: 403,
  body: "<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not authorized to perform sts:AssumeRoleWithWebIdentity</Message></Error></ErrorResponse>",
};

const issued = (until: Date): Answer => ({
  status: 200,
  body:
    "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>a</AccessKeyId>" +
    `<SecretAccessKey>b</SecretAccessKey><SessionToken>c</SessionToken><Expiration>${until.toISOString()}</Expiration>` +
    "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
});

interface Scene {
  readonly store: Store;
  /** It stands in for STS and SSO. */
  readonly issuer: UnrulyS3;
  readonly home: string;
}

/** The store has no keys, but a profile with these lines. */
const withProfile = (
  lines: (home: string) => readonly string[],
  test: (scene: Scene) => Promise<void>,
): Promise<void> =>
  inTemporaryDirectory(async (home) => {
    await using server = await UnrulyS3.start();
    await using issuer = await UnrulyS3.start();
    const before = { ...process.env };
    const config = join(home, "config");
    writeFileSync(config, ["[profile dr]", ...lines(home)].join("\n"));
    writeFileSync(join(home, "token"), "token");
    const variables = { HOME: home, AWS_CONFIG_FILE: config, AWS_ENDPOINT_URL: issuer.endpoint };
    Object.assign(process.env, variables);
    try {
      const store = s3Store("s3://backups", { endpoint: server.endpoint, profile: "dr", retryTimeoutMs: 0 });
      await test({ store, issuer, home });
    } finally {
      for (const name of Object.keys(variables)) delete process.env[name];
      Object.assign(process.env, before);
    }
  });

const failureOf = (request: Promise<unknown>): Promise<string> =>
  request.then(String, ({ code, message, hint }: RelightError) => `${code}: ${message}. ${hint}`);

const role = (home: string): readonly string[] => [
  "role_arn = arn:aws:iam::111122223333:role/backups",
  `web_identity_token_file = ${join(home, "token")}`,
];

describe("an S3 store without credentials or a region gives the SDK's reason", () => {
  const ofTrust =
    /^STORE_DENIED: .*AccessDenied: Not authorized to perform sts:AssumeRoleWithWebIdentity.*trust policy/;

  it("for a role's trust policy", () =>
    withProfile(role, async ({ store, issuer }) => {
      issuer.fault = () => untrusted;
      assert.match(await failureOf(store.list("")), ofTrust);
    }));

  it("for a role that is refused at its renewal, which is no refusal to delete", () =>
    withProfile(role, async ({ store, issuer }) => {
      issuer.fault = () => issued(new Date(Date.now() + 30_000));
      await store.list("");
      issuer.fault = () => untrusted;
      assert.match(await failureOf(store.delete("a")), ofTrust);
    }));

  for (const [what, expiresAt] of [
    ["has expired", "2020-01-01T00:00:00Z"],
    ["was revoked", "2099-01-01T00:00:00Z"],
  ]) {
    const url = `http://127.0.0.1/start-${expiresAt}`;
    const sso = [`sso_start_url = ${url}`, "sso_region = eu-west-1", "sso_account_id = 1", "sso_role_name = ops"];
    it(`for an SSO session that ${what}`, () =>
      withProfile(
        () => sso,
        async ({ store, issuer, home }) => {
          const cache = join(home, ".aws/sso/cache");
          mkdirSync(cache, { recursive: true });
          const name = `${createHash("sha1").update(url).digest("hex")}.json`;
          writeFileSync(join(cache, name), JSON.stringify({ accessToken: "token", expiresAt }));
          const headers = { "x-amzn-errortype": "UnauthorizedException" };
          issuer.fault = () => ({ status: 401, headers, body: '{"message":"Session token not found or invalid"}' });
          assert.match(
            await failureOf(store.list("")),
            /\(.*(?:has expired|not found or invalid).*\)\. .*aws sso login/,
          );
        },
      ));
  }

  it("for a missing region", async () => {
    // Without an endpoint and a region, the SDK has no host that it could ask.
    await using _server = await UnrulyS3.start();
    assert.match(await failureOf(s3Store("s3://backups").list("")), /Region is missing.*Set AWS_REGION/);
  });
});
