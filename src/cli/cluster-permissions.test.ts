import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { documentedPermissions, inbox, restricted } from "../../test/support/documented-permissions.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";

const rows = documentedPermissions(2);
const withoutOne = process.env.RELIGHT_LONG === "1";
const users = rows.flatMap(({ subjects: [account = [], system = []] }, row) => [
  { name: `row${row}`, row, account, system, missing: undefined },
  ...(withoutOne ? [...account, ...system] : []).map((missing, index) => ({
    name: `row${row}-${index}`,
    row,
    account: account.filter((subject) => subject !== missing),
    system: system.filter((subject) => subject !== missing),
    missing,
  })),
]);

describe("docs/design/permissions.md: two users with only the permissions of a row about clusters", () => {
  let cluster: LocalCluster;
  const login = (user: string): string => cluster.url.replaceAll("//", `//${user}:x@`);
  before(async () => {
    cluster = await LocalCluster.start({
      version: "2.15",
      accounts: [
        {
          name: "APP",
          users: [{ user: "admin", password: "x" }, ...users.map(({ name, account }) => restricted(name, account))],
        },
      ],
      systemUsers: users.map(({ name, system }) => restricted(`sys-${name}`, system, "_INBOX")),
    });
    await using admin = await openTestSession(login("admin"));
    const { connection } = admin.api;
    await createStream(connection, { name: "ORDERS", subjects: ["ORDERS"] }, { replicas: 3 });
    await createConsumer(connection, "ORDERS", { durable_name: "billing" });
    await publishAll(
      connection,
      Array.from({ length: 100 }, (_, index) => ({ subject: "ORDERS", payload: `${index}` })),
    );
  });
  after(() => cluster?.stop());

  assert.ok(rows.length > 3, `${rows.length} rows were read`);
  for (const { name, row, missing } of users) {
    const { command, subjects } = rows[row] ?? { command: "", subjects: [] };
    it(`${command}: ${missing === undefined ? "sees all" : `asks for ${missing}`}`, async () => {
      const system = ["--system-user", `sys-${name}`, "--system-password", "x"];
      const server = ["--inbox-prefix", inbox, "--server", login(name)];
      const run = await runRelight(cluster.servers[0]?.directory ?? "", [
        ...command.split(" "),
        ...system,
        ...server,
        "--json",
      ]);
      const looks = (subjects[1]?.length ?? 0) > 0;
      const whole = run.code === 0 && !(looks && /"forbidden"/.test(run.stdout));
      // What one user may not ask, the other one can often tell.
      const logs = cluster.servers.map(({ logPath }) => readFileSync(logPath, "utf8")).join("");
      const wasRefused = new RegExp(`${name}".*Violation|Violation.*${name}"`).test(logs);
      assert.ok(missing === undefined ? whole : wasRefused, run.stdout + run.stderr);
    });
  }
});
