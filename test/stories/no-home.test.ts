import assert from "node:assert/strict";
import { it } from "node:test";
import { type RelightRun, startRelight, testedBinary } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { UnrulyS3 } from "../support/unruly-s3.ts";

/** Fails the look-ups as the system does for a UID without a passwd entry. Changing the UID would need root. */
const withoutPasswdEntry = `
  import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  for (const name of Object.keys(process.env))
    if (/^(HOME|USERPROFILE|XDG_.*|RELIGHT_CONFIG)$/.test(name)) delete process.env[name];
  os.homedir = os.userInfo = () => { throw new Error("uv_os_get_passwd returned ENOENT"); };
  syncBuiltinESMExports();`;

const skip = testedBinary !== undefined && "the one file ignores NODE_OPTIONS";

it("backs up to S3 and restores as a user without a home directory", { skip }, async () => {
  await using story = await StoryServer.start("2.15");
  await using s3 = await UnrulyS3.start();
  await createStream(story.nc, { name: "S", subjects: ["s"] });
  await story.nc.request("s", "message");
  const variables = {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(withoutPasswdEntry)}`,
    NATS_URL: story.server.url,
    RELIGHT_REPOSITORY: "s3://backups/nats",
    RELIGHT_PASSWORD: "a password for this test",
    AWS_ENDPOINT_URL: s3.endpoint,
    AWS_ACCESS_KEY_ID: "key",
    AWS_SECRET_ACCESS_KEY: "secret",
  };
  const run = (...args: string[]): Promise<RelightRun> =>
    startRelight(story.directory, args, undefined, variables).ended;
  for (const args of [["init"], ["backup"], ["restore", "latest", "S", "--as", "COPY"]]) {
    const { code, stderr } = await run(...args);
    assert.equal(code, 0, stderr);
  }
  assert.match((await run("stream", "ls", "--context", "prod")).stderr, /no home directory/);
});
