import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { lifecycleRule, type Stored } from "../../test/support/amazon-bucket.ts";
import { BucketStory } from "../../test/support/bucket-story.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHttpProxy } from "../../test/support/http-proxy.ts";
import { runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { s3Error, UnrulyS3 } from "../../test/support/unruly-s3.ts";

const tls = (name: string): string => join(import.meta.dirname, "../../testdata/tls", `${name}.pem`);

async function backedUp(s3: UnrulyS3): Promise<BucketStory> {
  const story = await BucketStory.start(s3.bucket, s3.endpoint);
  await story.run(0, "init --no-encryption");
  await story.run(0, "backup");
  return story;
}

const packsOf = (s3: UnrulyS3): readonly Stored[] =>
  [...s3.objects].flatMap(([key, stored]) => (key.includes("/packs/") ? stored : []));
const largePacks = (s3: UnrulyS3): readonly Stored[] => packsOf(s3).filter(({ bytes }) => bytes.length > 128 * 1024);

function startAgent({ server }: BucketStory, s3: UnrulyS3, ...more: readonly string[]): AgentProcess {
  return new AgentProcess(server.directory, server.path("relight.yaml"), [
    `server: ${server.server.url}`,
    `repository: s3://${s3.bucket}/nats`,
    `s3_endpoint: ${s3.endpoint}`,
    ...["listen: 127.0.0.1:0", "drill: false", "rpo: 10s"],
    ...more,
  ]);
}

describe("a repository in a bucket that answers like Amazon's", () => {
  it("tells of a lifecycle rule that expires objects, from init to the agent's alarm and its end", async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await BucketStory.start(s3.bucket, s3.endpoint);
    s3.amazon.lifecycle = lifecycleRule("");
    s3.amazon.denied.add("s3:GetLifecycleConfiguration");
    const rule = /lifecycle rule "tidy up" deletes old objects/;
    assert.match((await story.run(0, "init --no-encryption")).stderr, new RegExp(`^warning: ${rule.source}`));
    const copy = `s3://${s3.bucket}/copy`;
    await story.run(0, `init --no-encryption -r ${copy} --s3-endpoint ${s3.endpoint}`);
    // At a shorter interval, the agent would never be idle on a busy machine.
    const copies = `copies: {far: {repository: "${copy}", s3_endpoint: "${s3.endpoint}", every: 8s}}`;
    await using agent = startAgent(story, s3, "verify: {every: 8s}", copies);
    for (const place of ["the repository", "the copy far"]) {
      assert.match((await agent.says("alarm", new RegExp(`will delete all backups in ${place}`))).text, rule);
    }

    const checked = await runRelight(story.server.directory, [
      "agent",
      "--agent-config",
      story.server.path("relight.yaml"),
      "--check",
    ]);
    assert.equal(checked.code, 0, checked.stdout + checked.stderr);
    assert.equal(checked.stdout.match(/Remove the lifecycle rule/g)?.length, 2, checked.stdout);

    s3.amazon.lifecycle = lifecycleRule("other/");
    await agent.says("alarm-ended", /all backups in the repository/);
    await agent.says("alarm-ended", /all backups in the copy far/);
    await agent.says("verification", /no errors found/, agent.lines.length);
    await agent.says("verification", /no errors found/, agent.lines.length);
    const unknown = agent.lines.filter(({ text }) =>
      /cannot check the lifecycle rules of s3:..backups.nats/.test(text),
    );
    assert.equal(unknown.length, 1);
  });

  it("fails the setup and the status for such a rule without an agent, and names it once it has struck", async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await BucketStory.start(s3.bucket, s3.endpoint);
    s3.amazon.lifecycle = lifecycleRule("");
    const setup = `setup --yes -s ${story.server.server.url}`;
    assert.match((await story.run(1, `${setup} --dry-run`)).stdout, /^FAILED +s3:\S+: lifecycle rule "tidy up"/m);
    assert.equal(s3.objects.size, 0);
    s3.amazon.denied.add("s3:GetLifecycleConfiguration");
    const { stdout } = await story.run(1, setup);
    assert.match(stdout, /^ok +backup: 1 stream/m);
    assert.match(stdout, /^FAILED +s3:\S+: lifecycle rule "tidy up"/m);
    assert.equal(stdout.match(/tidy up/g)?.length, 1, stdout);
    assert.match((await story.run(1, "status")).stdout, /will delete all backups.*"tidy up"/);
    assert.match((await story.run(0, "backup --quiet")).stderr, /^warning: lifecycle rule "tidy up"/m);

    s3.amazon.lifecycle = lifecycleRule("other/");
    assert.equal((await story.run(0, "backup --quiet")).output, "");
    assert.match((await story.run(0, "status")).stdout, /1 stream is protected/);
    await story.run(0, setup);

    s3.amazon.lifecycle = lifecycleRule("");
    s3.objects.delete("nats/config");
    for (const { output } of [await story.run(10, "status"), await story.run(10, setup)]) {
      assert.match(output, /"config" file is missing, .* still in the repository.*"tidy up"/);
      assert.doesNotMatch(output, /relight init/);
    }
  });

  it("RP-34 names archived packs, stores their data again, and restores them after the thaw that it suggests", async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await backedUp(s3);
    const [first] = summaryOf(await story.run(0, "snapshots --json")).snapshots as readonly { id: string }[];
    for (const pack of packsOf(s3)) pack.storageClass = "GLACIER_IR";
    await story.run(0, "verify --read-data");
    for (const pack of largePacks(s3)) pack.storageClass = "DEEP_ARCHIVE";
    const refused = await story.run(14, "restore latest --if-exists replace --yes");
    assert.match(refused.output, /archived in DEEP_ARCHIVE/);
    assert.equal((await story.server.session.api.streamInfo("ORDERS")).state.messages, 3 * 64);
    await story.run(14, "restore latest ORDERS --as BACK --salvage");

    // No verification has told this backup.
    assert.match((await story.run(0, "backup")).stderr, /1 pack in archive storage/);
    await story.restores();
    const { output } = await story.run(14, "verify");
    assert.match(output, new RegExp(`^ARCHIVED .*\n +used by \\S+ORDERS\n +in snapshot ${first?.id}$`, "m"));
    assert.doesNotMatch(output, /damaged/i);
    assert.match((await story.run(0, "thaw latest")).stdout, /Nothing to thaw/);
    assert.match((await story.follow(0, refused.output, "thaw")).stdout, /Started thawing: 1 object/);
    s3.amazon.finishThaws();
    await story.run(0, "verify --read-data");
    await story.restores(first?.id);
  });

  it("stores again what Intelligent-Tiering has archived, which no listing shows", widens, async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await backedUp(s3);
    const archive = (packs: readonly Stored[]): void => {
      for (const pack of packs)
        Object.assign(pack, { storageClass: "INTELLIGENT_TIERING", accessTier: "ARCHIVE_ACCESS" });
    };
    archive(largePacks(s3));
    await story.run(14, "verify");
    await story.run(0, "backup");
    await story.restores();
    // The records too, and without a verification.
    archive(packsOf(s3));
    await story.run(0, "backup");
    await story.restores();
  });

  it("thaws a bucket whose configuration is archived too, and copies to one with archived packs", widens, async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await BucketStory.start(s3.bucket, s3.endpoint);
    Object.assign(story.variables, { RELIGHT_PASSWORD: "right", RELIGHT_TO_PASSWORD: "right" });
    await story.run(0, "init");
    await story.run(0, "init -r source");
    const copy = `copy -r source --to s3://${s3.bucket}/nats --to-s3-endpoint ${s3.endpoint}`;
    for (const words of ["backup -r source", copy]) await story.run(0, words);
    for (const pack of packsOf(s3)) pack.storageClass = "GLACIER";
    for (const words of ["backup -r source", copy]) await story.run(0, words);
    await story.restores();

    for (const object of s3.objects.values()) object.storageClass = "DEEP_ARCHIVE";
    const { output } = await story.run(14, "restore latest ORDERS --as BACK");
    story.variables.RELIGHT_PASSWORD = "not needed";
    await story.follow(0, output, "thaw");
    story.variables.RELIGHT_PASSWORD = "right";
    s3.amazon.finishThaws();
    await story.restores();
  });

  it("RP-34 takes a refusal for no damage, and stores nothing again for it", async () => {
    await using s3 = await UnrulyS3.start();
    await using story = await backedUp(s3);
    await story.run(0, "verify");
    const refusal = s3Error(403, "AccessDenied", "", "User: relight is not authorized to perform: kms:Decrypt");
    s3.fault = ({ method, key }) => (method === "GET" && /packs|reports/.test(key) ? refusal : undefined);
    const commands = [
      "verify --read-data",
      "verify --against-live",
      "restore latest ORDERS --as BACK --salvage",
      "ls latest ORDERS",
    ];
    for (const words of commands) {
      const { output } = await story.run(14, words);
      assert.match(output, /kms:Decrypt/);
      assert.doesNotMatch(output, /damaged/i);
    }
    s3.fault = () => undefined;
    const { stdout } = await story.run(1, "status");
    assert.doesNotMatch(stdout, /damaged|is protected/i);
    await story.run(0, "backup");
    assert.equal(largePacks(s3).length, 1);
  });

  it(
    "is watched by the agent: archived packs, locks that are not renewed, and renewed credentials",
    widens,
    async () => {
      await using s3 = await UnrulyS3.start();
      s3.amazon.lockedDays = 1;
      await using story = await backedUp(s3);
      // Without a longer period, locks that are less than a second old would count as renewed.
      s3.amazon.lockedDays = 2;
      s3.amazon.denied.add("s3:PutObjectRetention");
      assert.match((await story.run(3, "prune")).stderr, /failed to renew.*s3:PutObjectRetention/s);

      const file = story.server.path("credentials");
      const write = (id: string): void =>
        writeFileSync(file, `[dr]\naws_access_key_id=${id}\naws_secret_access_key=x\n`);
      write("old");
      Object.assign(process.env, { AWS_SHARED_CREDENTIALS_FILE: file, AWS_PROFILE: "dr" });
      await using agent = startAgent(story, s3);
      await agent.says("alarm", /backups in the repository will lose deletion protection.*failed to renew/);
      await agent.says("verification", /no errors found/);
      for (const pack of largePacks(s3)) pack.storageClass = "GLACIER";
      assert.match(
        (await agent.says("alarm", /are in archive storage and must be thawed/)).hint ?? "",
        /relight thaw --repository s3:/,
      );
      // The old key still works, so only the signal makes the agent read the file.
      write("new");
      agent.signal("SIGHUP");
      await eventually(() => assert.match(s3.requests.at(-1)?.headers.authorization ?? "", /Credential=new\//));
      await agent.stop();
      await story.restores();
    },
  );

  it("is reached through the proxy of the environment, and trusts AWS_CA_BUNDLE", widens, async () => {
    await using s3 = await UnrulyS3.start({ key: readFileSync(tls("server-key")), cert: readFileSync(tls("server")) });
    await using proxy = await startHttpProxy(Number(new URL(s3.endpoint).port));
    await using story = await BucketStory.start(s3.bucket, s3.endpoint);
    Object.assign(story.variables, { no_proxy: "", NO_PROXY: "", https_proxy: proxy.url });
    assert.match((await story.run(14, "init --no-encryption")).stderr, /not trusted.*AWS_CA_BUNDLE/s);
    await story.run(2, "init --no-encryption", { AWS_CA_BUNDLE: tls("server-key") });
    story.variables.AWS_CA_BUNDLE = tls("ca");
    await story.run(0, "init --no-encryption", { NO_PROXY: "127.0.0.0/8" });
    const before = proxy.passed.length;
    await story.run(0, "backup", { NO_PROXY: "127.0.0.1" });
    assert.equal(proxy.passed.length, before);
    await story.run(0, "backup --compare-within 0 --limit-upload 100MiB");
    await story.restores();
    assert.ok(proxy.passed.length > before);
    const { stderr } = await story.run(14, "snapshots", { https_proxy: proxy.url.replace("p%40ss", "tangerine") });
    assert.match(stderr, /proxy 127.0.0.1:\d+ returned HTTP 407/);
    assert.doesNotMatch(stderr, /tangerine/);
  });

  it(
    "takes the addressing and the encryption from flags, variables and the file of setup, also for a copy",
    widens,
    async () => {
      await using s3 = await UnrulyS3.start();
      s3.isVirtualHosted = true;
      s3.amazon.demandsEncryption = ["AES256"];
      const { port } = new URL(s3.endpoint);
      // The proxy leads every host name to the server, so none has to be resolved.
      await using proxy = await startHttpProxy(Number(port));
      const endpoint = `http://localhost:${port}`;
      await using story = await BucketStory.start(s3.bucket, endpoint);
      Object.assign(story.variables, { no_proxy: "", NO_PROXY: "", http_proxy: proxy.url, RELIGHT_PASSWORD: "secret" });
      assert.match((await story.run(14, "init")).stderr, /--s3-addressing .* to virtual/);
      assert.match((await story.run(14, "init --s3-addressing virtual")).stderr, /--s3-encryption/);
      const copy = `s3://${s3.bucket}/copy`;
      const flags = "--s3-addressing virtual --s3-encryption AES256";
      await story.run(0, `setup --yes ${flags} --copy-to ${copy} --agent-config ./own/relight.yaml`);
      const file = readFileSync(story.server.path("own/relight.yaml"), "utf8");
      for (const key of [/s3_addressing: virtual/g, /s3_encryption: AES256/g]) assert.equal(file.match(key)?.length, 2);
      await story.run(0, `backup -r s3://${s3.bucket}/nats --agent-config ./own/relight.yaml`);
      const target = `--to ${copy} --to-s3-endpoint ${endpoint} ${flags.replaceAll("--", "--to-")}`;
      await story.run(0, `copy ${flags} ${target}`, { RELIGHT_TO_PASSWORD: "secret" });
      Object.assign(story.variables, { RELIGHT_S3_ADDRESSING: "virtual", RELIGHT_S3_ENCRYPTION: "AES256" });
      await story.restores();
      const forgotten = await story.run(0, "restore latest ORDERS --as OTHER", { RELIGHT_S3_ENCRYPTION: "" });
      assert.match(forgotten.stderr, /record the restore.*--s3-encryption/);
    },
  );

  it("is reached through HTTP_PROXY if it has no TLS", widens, async () => {
    await using s3 = await UnrulyS3.start();
    await using proxy = await startHttpProxy(Number(new URL(s3.endpoint).port));
    await using story = await BucketStory.start(s3.bucket, s3.endpoint);
    Object.assign(story.variables, { no_proxy: "", NO_PROXY: "", http_proxy: proxy.url });
    await story.run(0, "init --no-encryption");
    await story.run(0, "backup");
    await story.restores();
    assert.equal(proxy.passed.length, s3.requests.length);
    assert.match(
      (await story.run(14, "snapshots", { http_proxy: proxy.url.replace("ops", "x") })).stderr,
      /returned HTTP 407/,
    );
  });
});
