import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { emulators } from "../../test/support/clouds/emulators.ts";
import { installAzurite, installFakeGcs } from "../../test/support/clouds/install-emulators.ts";
import { useNoRealCloud } from "../../test/support/clouds/no-real-cloud.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { bareCommand, binary, serverWithOrders } from "./bare-command.ts";

/** Makes an encrypted repository, backs up into it, and restores from it. */
const backsUpAndRestores = (...place: readonly string[]): Promise<void> =>
  inTemporaryDirectory(async (directory) => {
    await using server = await serverWithOrders("2.15", { messages: 5_000 });
    // The variables keep the clients on loopback. Node's warnings are let through, because users would see them.
    const NODE_OPTIONS = process.env.NODE_OPTIONS?.replaceAll(/--disable-warning=\S+/g, "");
    const env = { ...process.env, NODE_OPTIONS, PATH: "", HOME: directory, RELIGHT_PASSWORD: "correct horse" };
    const relight = bareCommand(binary, directory, { ...env, NATS_URL: server.url });
    for (const command of ["init", "backup", "verify", "prune"]) await relight(command, "-r", ...place);
    await relight("restore", "latest", "ORDERS", "--as", "COPY", "-r", ...place);
    const { state } = JSON.parse(await relight("stream", "info", "COPY", "--json"));
    assert.equal(state.messages, 5_000);
  });

describe("the clients of the clouds in the one file", () => {
  // The first test keeps all later child processes on loopback, where npm finds no registry.
  before(() => Promise.all([installAzurite(), installFakeGcs()]));

  it("work with S3", async () => {
    useNoRealCloud();
    await using s3 = await UnrulyS3.start();
    await backsUpAndRestores(`s3://${s3.bucket}/nats`, "--s3-endpoint", s3.endpoint);
  });

  it("find the credentials of S3 in a profile, which takes a module that the client loads late", () =>
    inTemporaryDirectory(async (directory) => {
      useNoRealCloud();
      await using s3 = await UnrulyS3.start();
      const file = join(directory, "credentials");
      await writeFile(file, "[default]\naws_access_key_id = of-the-profile\naws_secret_access_key = dummy\n");
      const { AWS_ACCESS_KEY_ID: _, AWS_SECRET_ACCESS_KEY: __, ...env } = process.env;
      const relight = bareCommand(binary, directory, { ...env, AWS_SHARED_CREDENTIALS_FILE: file });
      await relight("init", "--no-encryption", "-r", `s3://${s3.bucket}/nats`, "--s3-endpoint", s3.endpoint);
      assert.match(s3.requests.at(-1)?.headers.authorization ?? "", /Credential=of-the-profile\//);
    }));

  for (const [name, start] of emulators) {
    it(`work with ${name}`, async () => {
      await using emulator = await start();
      emulator.use();
      await backsUpAndRestores(`${await emulator.makeBucket()}/nats`);
    });
  }
});
