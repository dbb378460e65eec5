import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startHooks } from "../../test/support/hook-server.ts";
import { startHttpProxy } from "../../test/support/http-proxy.ts";
import { readProjectFile } from "../../test/support/project-file.ts";
import { pasteIntoShell, type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { freePorts } from "../drill/servers/free-ports.ts";

const [closed] = await freePorts(1);
const lacksRecipeTools = ["jq", "curl"].some((program) => spawnSync(program, ["--version"]).status !== 0);

/** Runs `relight agent` with these keys. There is neither a server nor a repository. */
async function agent(keys: object, ...args: readonly string[]): Promise<RelightRun> {
  return await inTemporaryDirectory(async (home) => {
    const file = join(home, "other.yaml");
    writeFileSync(join(home, "token"), "from-file\n");
    writeFileSync(file, JSON.stringify({ server: `nats://127.0.0.1:${closed}`, repository: "none", ...keys }));
    return await runRelight(home, ["agent", ...args, "--agent-config", file]);
  });
}

describe("relight agent test-alarm", () => {
  it("reaches each kind of receiver with its credentials, and says where the alarm is from", async () => {
    await using hooks = await startHooks();
    const link = "https://relight.example.com/";
    const alarms = {
      name: "prod-eu",
      link,
      slack: { url: `${hooks.url}/slack`, token_file: "token" },
      alertmanager: hooks.url.replace("//", "//ops:p%40ss@"),
      webhook: [
        { url: `${hooks.url}/one`, token: "abc", headers: { "X-Api-Key": "key" } },
        { url: `${hooks.url}/two`, user: "ops", password: "a:b/c" },
      ],
    };
    const run = await agent({ alarms }, "test-alarm", "--json");
    assert.equal(run.code, 0, run.stdout + run.stderr);
    new ShippedSchemas().check("agent-events", summaryOf(run));
    assert.deepEqual(
      hooks.calls.map(({ path, headers }) => [path, headers.authorization, headers["x-api-key"]]),
      [
        ["/slack", "Bearer from-file", undefined],
        ["/api/v2/alerts", `Basic ${btoa("ops:p@ss")}`, undefined],
        ["/one", "Bearer abc", "key"],
        ["/two", `Basic ${btoa("ops:a:b/c")}`, undefined],
      ],
    );
    const [slack, [alert], plain] = hooks.calls.map(({ body }) => JSON.parse(body));
    assert.match(slack.text, /this is a test.*\(prod-eu\).*<https:\/\/relight\.example\.com\/\|/s);
    assert.deepEqual([alert.labels.installation, alert.generatorURL], ["prod-eu", link]);
    assert.ok(Date.parse(alert.endsAt) > Date.now() + 60_000);
    assert.deepEqual([plain.installation, plain.page, plain.began[0].kind], ["prod-eu", link, "test"]);
  });

  it("goes through the proxy, and gives the alarm to a command", async () => {
    await using hooks = await startHooks();
    await using proxy = await startHttpProxy(Number(new URL(hooks.url).port));
    await inTemporaryDirectory(async (home) => {
      const alarms = { webhook: hooks.url, command: 'cat > alarm; echo "$RELIGHT_ALARM" > title' };
      const keys = { server: `nats://127.0.0.1:${closed}`, repository: "none", alarms };
      writeFileSync(join(home, "relight.yaml"), JSON.stringify(keys));
      const variables = { HTTP_PROXY: proxy.url, http_proxy: proxy.url, NO_PROXY: "", no_proxy: "" };
      const run = await pasteIntoShell(home, "relight agent test-alarm", variables);
      assert.deepEqual([run.code, proxy.passed, hooks.calls.length], [0, ["POST"], 1], run.stdout + run.stderr);
      const { state, kind, text } = JSON.parse(readFileSync(join(home, "alarm"), "utf8"));
      assert.deepEqual([state, kind, `${text}\n`], ["began", "test", readFileSync(join(home, "title"), "utf8")]);
    });
    const failed = await agent({ alarms: { command: "echo t0ken; exit 7" } }, "test-alarm");
    assert.match(failed.stdout, /FAILED.*exit code 7/);
    assert.doesNotMatch(failed.stdout + failed.stderr, /t0ken/);
  });

  it("posts an Adaptive Card with the manual's recipe for Teams", { skip: lacksRecipeTools }, async () => {
    await using hooks = await startHooks();
    const recipe = readProjectFile("docs/alarms.md").match(/```yaml\n([^`]*TEAMS_WEBHOOK[^`]*)```/)?.[1];
    await inTemporaryDirectory(async (home) => {
      writeFileSync(join(home, "relight.yaml"), `server: nats://127.0.0.1:${closed}\nrepository: none\n${recipe}`);
      const run = await pasteIntoShell(home, "relight agent test-alarm", { TEAMS_WEBHOOK: hooks.url });
      assert.equal(run.code, 0, run.stdout + run.stderr);
    });
    const [{ contentType, content }] = JSON.parse(hooks.calls[0]?.body ?? "").attachments;
    assert.deepEqual([contentType, content.type], ["application/vnd.microsoft.card.adaptive", "AdaptiveCard"]);
    assert.match(content.body[0].text, /this is a test/);
    // This alarm has no link, which must not become a block without text.
    for (const { text } of content.body) assert.equal(typeof text, "string");
  });

  it("counts only a 2xx to the POST, and keeps credentials from other servers", async () => {
    await using hooks = await startHooks();
    await using other = await startHooks();
    const paths = ["301", "302", "303", "401", "404", "500", "308?to=/moved", `307?to=${other.url}`];
    const alarms = { webhook: paths.map((path) => ({ url: `${hooks.url}/${path}`, token: "abc" })) };
    const { code, stdout } = await agent({ alarms }, "test-alarm");
    assert.equal(code, 3);
    assert.deepEqual(stdout.match(/(?<=^FAILED.*HTTP )\d+|^ok/gm), [...paths.slice(0, 6), "ok", "ok"]);
    const arrived = [...hooks.calls, ...other.calls].map(({ headers, body }) => [
      headers.authorization,
      /test/.test(body),
    ]);
    assert.deepEqual(arrived, [
      ["Bearer abc", true],
      [undefined, true],
    ]);
  });

  it("fails without a receiver", async () => {
    const { code, stderr } = await agent({}, "test-alarm");
    assert.deepEqual([code, /no notification channel/.test(stderr)], [2, true]);
  });
});

it("relight agent --check refuses redirects and addresses that are gone, passes an OPTIONS that is unknown, and alerts nobody", async () => {
  await using hooks = await startHooks();
  const at = (...paths: readonly string[]): readonly string[] => paths.map((path) => `${hooks.url}/${path}`);
  const alarms = { slack: at("400", "302"), alertmanager: at("good", "301"), webhook: at("good", "404", "302") };
  const { stdout } = await agent({ alarms, heartbeat: at("410")[0], listen: "127.0.0.1:0" }, "--check");
  assert.deepEqual(stdout.match(/^\w+(?= +(?:notification channel|heartbeat))/gm), [
    "ok",
    "FAILED",
    "ok",
    "FAILED",
    "ok",
    "ok",
    "FAILED",
    "FAILED",
  ]);
  assert.match(stdout, /To\s+test\s+delivery,\s+run\s+`?relight\s+agent\s+test-alarm/);
  assert.deepEqual(
    hooks.calls.map(({ method, path, body }) => `${method} ${path} ${body}`),
    ["POST /good/api/v2/alerts []", "OPTIONS /good "],
  );
});
