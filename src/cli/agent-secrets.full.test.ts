import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { useS3Credentials } from "../../test/support/s3-credentials.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { listReports, readReport } from "../repository/reports/reports.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { userLine } from "../web/server/access/passwords.ts";

const mark = "tangerine";
useS3Credentials();
Object.assign(process.env, { AWS_SECRET_ACCESS_KEY: mark, AWS_SESSION_TOKEN: mark, MARKED: mark });

function assertHidden(output: string): void {
  for (const form of [mark, btoa(`ops:${mark}`)]) assert.ok(!output.includes(form), output);
}

describe("a marked secret in every place that takes one", () => {
  it("is in no error of a configuration that is wrong", async () => {
    await using server = await LocalServer.start({
      version: "2.15",
      config: "authorization: {timeout: 60, token: right}",
    });
    await using hooks = await startHooks();
    hooks.status = 403;
    const nats = new URL(server.url).host;
    const web = new URL(hooks.url).host;
    await inTemporaryDirectory(async (home) => {
      await Repository.init(new DiskStore(join(home, "locked")), { password: "right" });
      writeFileSync(join(home, "secret"), `alice:${mark}\n${mark}`);
      writeFileSync(join(home, "context.json"), `{"url": "${nats}", "password": ${mark}}`);
      const wrong: readonly Readonly<Record<string, string>>[] = [
        { server: `ops:a@${mark}@${nats},nats://${mark}@${nats}`, password_command: `echo ${mark} >&2; false` },
        { server: `nats://ops:${mark},x@${nats}`, repository: `s3://key:a/${mark}@bucket` },
        { server: `nats://ops:${mark},x@${nats}` },
        { server: `nats://ops:a/${mark}@${nats}` },
        { server: nats, user: "ops", password: mark },
        { server: nats, token: mark, tls_cert: "secret", tls_key: "secret" },
        { creds: "secret", identity: "secret" },
        { system_context: "context.json" },
        { repository: "s3://bucket", s3_endpoint: `http://key:${mark}@${web}`, web: "{users_file: secret}" },
        { password_file: "secret", web: "{tls_cert: secret, tls_key: secret}" },
        {
          s3_endpoint: `key:${mark}@${web}`,
          heartbeat: "$MARKED",
          web: `{public_url: "https://o:${mark}@${web}"}`,
        },
        {
          alarms: `{slack: ${web}/${mark}, webhook: {url: "${hooks.url}", token: "é${mark}", password_file: ${mark}}}`,
        },
        { alarms: `{webhook: {url: "${hooks.url}", headers: {X-Key: "${mark}\\n2"}, token_file: secret}}` },
        { password_command: `|${mark}` },
        { alarms: `{slack: "http://ops:${mark}@${web}/302/${mark}?to=/${mark}"}`, heartbeat: `${hooks.url}/${mark}` },
      ];
      for (const keys of wrong) {
        const usual = { server: `nats://${mark}@${nats}`, repository: "locked", password_command: `echo ${mark}` };
        const lines = Object.entries({ ...usual, listen: "127.0.0.1:0", ...keys }).map((pair) => pair.join(": "));
        writeFileSync(join(home, "relight.yaml"), lines.join("\n"));
        const args = ["agent", "--check", "--json", "--agent-config", join(home, "relight.yaml")];
        const { code, stdout, stderr } = await runRelight(home, args);
        assert.notEqual(code, 0);
        assertHidden(stdout + stderr);
      }
    });
  });

  it("is in no log, alarm, page, metric or report of an agent in trouble", async () => {
    const config = `authorization: {timeout: 60, user: ops, password: ${mark}}`;
    await using server = await LocalServer.start({ version: "2.15", config });
    await using hooks = await startHooks();
    const withUser = (url: string): string => url.replace("//", `//ops:${mark}@`);
    await using session = await openTestSession(withUser(server.url));
    await inTemporaryDirectory(async (home) => {
      const repository = await Repository.init(new DiskStore(join(home, "main")), { password: mark });
      await Repository.init(new DiskStore(join(home, "near")), { password: "other" });
      for (const name of ["ORDERS", "AUDIT"]) await createStream(session.api.connection, { name });
      await backupToRepository(repository, session, { tool: "test" });
      await session.api.deleteStream("AUDIT");
      await backupToRepository(repository, session, { tool: "test" });
      const user = await userLine("alice", mark);
      writeFileSync(join(home, "users"), user);
      const [port] = await freePorts(1);
      await using agent = new AgentProcess(home, join(home, "relight.yaml"), [
        ...[`server: ${withUser(server.url)}`, "repository: main", `password_command: echo ${mark}`],
        ...[`listen: 127.0.0.1:${port}`, "web: {users_file: users, allow: restore}", "drill: {every: never}"],
        ...["copies:", `  near: {repository: near, password_command: "echo ${mark}; false"}`],
        `  far: {repository: "s3://bucket", s3_endpoint: "${withUser(hooks.url)}/403"}`,
        ...["alarms:", `  slack: [${hooks.url}/${mark}, ${hooks.url}/404/${mark}]`],
        `  alertmanager: ${withUser(hooks.url)}`,
        `  webhook: {url: "${hooks.url}/plain", token: $MARKED, headers: {X-Key: ${mark}}}`,
      ]);
      for (const text of [/AUDIT/, /off-site copy near/, /off-site copy far/]) await agent.says("alarm", text);
      await agent.says("trouble", /Slack 2 .* HTTP 404/);
      await eventually(() =>
        assert.ok(hooks.calls.some(({ path, body }) => path === "/plain" && /copy far/.test(body))),
      );
      const page = `http://127.0.0.1:${port}`;
      const signIn = (password: string): Promise<Response> =>
        fetch(`${page}/api/session`, { method: "POST", body: JSON.stringify({ user: "alice", password }) });
      const cookie = (await signIn(mark)).headers.get("set-cookie")?.split(";")[0] ?? assert.fail("no cookie");
      const shown = [await (await signIn(`${mark}s`)).text()];
      for (const path of ["api/overview", "api/streams/$G/AUDIT", "api/drills", "api/session", "metrics"]) {
        const response = await fetch(`${page}/${path}`, { headers: { cookie } });
        assert.equal(response.status, 200, path);
        shown.push(await response.text());
      }
      const [undo] = commandsIn((await agent.says("alarm", /AUDIT/)).hint ?? "");
      const pasted = await pasteIntoShell(home, `${undo} --yes`, {});
      assert.equal(pasted.code, 0, `${undo}\n${pasted.stderr}`);
      assert.ok(await session.api.findStream("AUDIT"));
      const { stdout, stderr } = await agent.stop();
      const reports = await Promise.all((await listReports(repository)).map((one) => readReport(repository, one)));
      const all = [stdout, stderr, ...shown, ...hooks.calls.map(({ body }) => body), JSON.stringify(reports)];
      for (const output of all) {
        assertHidden(output);
        assert.ok(![cookie.split("=")[1], user.split(":")[3]].some((secret) => output.includes(secret ?? "")));
      }
    });
  });
});
