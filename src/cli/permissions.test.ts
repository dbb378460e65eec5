import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  type DocumentedPermission,
  documentedPermissions,
  exampleUser,
  inbox,
  restricted,
} from "../../test/support/documented-permissions.ts";
import { fillStream } from "../../test/support/fill.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { ExitCode } from "../errors.ts";
import { userPermissions } from "../jetstream/accounts/user-permissions.ts";
import { isAllowed } from "../jetstream/is-allowed.ts";
import type { Session } from "../jetstream/session.ts";

/** Adds what a row leaves out. Each word in capitals stands for a directory or a repository that the test prepares. */
const completed = (command: string): string =>
  command
    .replace(/^backup$/, "$& -r REPOSITORY")
    .replace(/^(?:check|verify|restore)\b.*/, "$& -r FILLED")
    .replace(/^undo .*/, "$& -r PURGED --yes")
    .replace("stream restore DIR", "stream restore BACKUP")
    .replace("account restore DIR", "account restore ALL");

const rows = documentedPermissions(1).map((row) => ({ ...row, command: completed(row.command) }));
/** The long suite tests a user without each single subject. The short one tests only those for transferring data. */
const takesAway = ({ command }: DocumentedPermission, subject: string): boolean =>
  process.env.RELIGHT_LONG === "1" ||
  (/^stream (backup ORDERS DIR|restore BACKUP)$/.test(command) && subject.startsWith("$JS.SNAPSHOT."));
/** The subjects of each row, complete and with one missing. */
const users = rows.flatMap((documented, row) => {
  const [subjects = []] = documented.subjects;
  return [
    { name: `row${row}`, row, subjects, missing: undefined },
    ...subjects
      .filter((subject) => takesAway(documented, subject))
      .map((missing, index) => ({
        name: `row${row}-${index}`,
        row,
        subjects: subjects.filter((subject) => subject !== missing),
        missing,
      })),
  ];
});

/** A user of the manual without the ">" that stands for the streams' own subjects, and would allow everything. */
function narrowUser(name: string): ReturnType<typeof exampleUser> {
  const { publish, subscribe } = exampleUser(name);
  const isNarrow = (subject: string): boolean => subject !== ">";
  return { publish: publish.filter(isNarrow), subscribe: subscribe.filter(isNarrow) };
}

describe("docs/permissions.md: the users of the examples", () => {
  const lacking = (user: string, subjects: readonly string[]): readonly string[] =>
    subjects.filter((subject) => !isAllowed(subject, { allow: narrowUser(user).publish }));
  const everyRow = [...rows, ...documentedPermissions(2)];

  it("backup may do what a reading command and an issued user do, and change no stream", () => {
    const reading = everyRow.filter(({ command }) => !/restore|undo|step-down/.test(command));
    const issued = userPermissions({ purpose: "backup", domain: null }).publish;
    assert.deepEqual(lacking("backup", [...reading.flatMap(({ subjects }) => subjects[0] ?? []), ...issued]), []);
    const changes = ["UPDATE", "PURGE", "DELETE", "RESTORE"].map((verb) => `$JS.API.STREAM.${verb}.ORDERS`);
    assert.deepEqual(lacking("backup", changes), changes);
  });

  it("restore and monitor may do what the rows need", () => {
    const needed = (user: number): readonly string[] => everyRow.flatMap(({ subjects }) => subjects[user] ?? []);
    assert.deepEqual([...lacking("restore", needed(0)), ...lacking("monitor", needed(1))], []);
  });
});

describe("the pages on permissions: a user with only the documented permissions", () => {
  let server: LocalServer;
  let admin: Session;
  let home: string;
  const backups = new Map<string, string>();
  const login = (user: string): string => server.url.replace("//", `//${user}:x@`);

  const backupUser = `row${rows.findIndex(({ command }) => command.startsWith("backup "))}`;

  before(async () => {
    const restrictedUsers = users.map(({ name, subjects }) => restricted(name, subjects));
    for (const user of ["backup", "restore"]) {
      const { publish: allow, subscribe } = narrowUser(user);
      restrictedUsers.push({
        user,
        password: "x",
        permissions: { publish: { allow }, subscribe: { allow: subscribe } },
      });
    }
    server = await LocalServer.start({
      version: "2.15",
      accounts: [{ name: "APP", users: [{ user: "admin", password: "x" }, ...restrictedUsers] }],
    });
    home = server.directory;
    admin = await openTestSession(login("admin"));
    await makeStream({ description: "as it was" });
    for (const [word, ...args] of [
      ["CONFIG", "account", "backup", "--layout", "config"],
      ["BACKUP", "stream", "backup", "ORDERS"],
      ["ALL", "account", "backup"],
    ] as const) {
      const directory = join(home, word);
      const made = await runRelight(home, [...args, directory, "--server", login("admin")]);
      assert.equal(made.code, 0, made.stderr);
      backups.set(word, directory);
    }
    await admin.api.deleteStream("ORDERS");
  });
  after(async () => {
    await admin?.[Symbol.asyncDispose]();
    await server?.stop();
  });

  /** Larger than what a server sends without an acknowledgement. */
  async function makeStream(more: { readonly description?: string } = {}): Promise<void> {
    const { connection } = admin.api;
    await createStream(connection, { name: "ORDERS", subjects: ["ORDERS.>"], ...more });
    await createConsumer(connection, "ORDERS", { durable_name: "billing", ...more });
    await publish();
  }

  async function publish(): Promise<void> {
    const { connection } = admin.api;
    await fillStream(connection, "ORDERS", { messages: 750, size: 16_384, kind: "random", subjects: ["ORDERS.a"] });
  }

  async function makeRepository(word: string, name: string): Promise<string> {
    const repository = join(home, `repository-${name}`);
    backups.set(word, repository);
    assert.equal((await runRelight(home, ["init", "--no-encryption", "-r", repository])).code, 0);
    return repository;
  }

  async function fillRepository(word: string, name: string): Promise<void> {
    const repository = await makeRepository(word, name);
    const asBackupUser = ["--inbox-prefix", inbox, "--server", login(backupUser)];
    assert.equal((await runRelight(home, ["backup", "-r", repository, ...asBackupUser])).code, 0);
  }

  /** Fills a repository of its own, so that no undo meets the notes of another. Newer messages follow the purge. */
  async function purgeAfterBackup(name: string): Promise<void> {
    if (await admin.api.findStream("ORDERS")) await admin.api.deleteStream("ORDERS");
    await makeStream();
    await fillRepository("PURGED", name);
    await purgeStream(admin.api.connection, "ORDERS");
    await publish();
  }

  assert.ok(rows.length > 10, `${rows.length} rows were read`);
  for (const { name, row, missing } of users) {
    const { command } = rows[row] ?? { command: "" };
    it(`${command}: ${missing === undefined ? "works" : `names ${missing} where it is missing`}`, async () => {
      const exists = await admin.api.findStream("ORDERS");
      const creates = /\brestore /.test(command) && !/--if-exists|--update/.test(command);
      const fills = command.includes("FILLED");
      const isOld = Boolean(exists?.config.description);
      if (isOld) await admin.api.deleteStream("ORDERS");
      const makes = (!exists || isOld) && (!creates || (fills && !backups.has("FILLED")));
      if (makes) await makeStream();
      if (command.includes("REPOSITORY")) await makeRepository("REPOSITORY", name);
      // An earlier row may have recreated the stream, which a verification would report.
      if (fills && (!backups.has("FILLED") || command.startsWith("verify "))) await fillRepository("FILLED", name);
      if (creates && (await admin.api.findStream("ORDERS"))) await admin.api.deleteStream("ORDERS");
      const undoes = command.startsWith("undo ");
      if (undoes) await purgeAfterBackup(name);
      const args = command.split(" ").map((word) => backups.get(word) ?? (word === "DIR" ? join(home, name) : word));
      const run = await runRelight(home, [...args, "--inbox-prefix", inbox, "--server", login(name)]);
      if (missing === undefined) {
        assert.equal(run.code, 0, run.stdout + run.stderr);
        if (undoes) assert.equal((await admin.api.streamInfo("ORDERS")).state.messages, 1_500);
        return;
      }
      assert.notEqual(run.code, 0, `${missing} is not needed`);
      const [family = ""] = missing.split(/ORDERS|\*|>/);
      const output = run.stdout + run.stderr;
      const isNamed = ["cannot", "lacks permission to"].some((words) =>
        output.includes(`${words} publish to "${family}`),
      );
      assert.ok(isNamed, output);
    });
  }

  it("the users of the examples back up and undo, and the server refuses them nothing", async () => {
    if (await admin.api.findStream("ORDERS")) await admin.api.deleteStream("ORDERS");
    await makeStream();
    const repository = await makeRepository("REPOSITORY", "examples");
    const runAs = async (user: string, ...args: readonly string[]): Promise<void> => {
      const run = await runRelight(home, [...args, "-r", repository, "--server", login(user)]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
    };
    const logged = readFileSync(server.logPath, "utf8").length;
    await runAs("backup", "backup");
    await purgeStream(admin.api.connection, "ORDERS");
    await runAs("restore", "undo", "ORDERS", "--yes");
    assert.equal((await admin.api.streamInfo("ORDERS")).state.messages, 750);
    assert.doesNotMatch(readFileSync(server.logPath, "utf8").slice(logged), /Violation/);
  });

  it("a dry run fails for the backup user, and points to the restore user", async () => {
    const { connection } = admin.api;
    if (await admin.api.findStream("ORDERS")) await admin.api.deleteStream("ORDERS");
    for (const name of ["PURGED", "GONE", "WORKED"]) await createStream(connection, { name, subjects: [name] });
    await createStream(connection, { name: "KV_conf", subjects: ["$KV.conf.>"], max_msgs_per_subject: 1 });
    await createConsumer(connection, "WORKED", { durable_name: "ship" });
    for (const subject of ["PURGED", "GONE", "WORKED", "$KV.conf.a"]) await connection.request(subject, "old");
    const repository = await makeRepository("REPOSITORY", "plans");
    const runAs = (user: string, command: string) =>
      runRelight(home, [...command.split(" "), "-r", repository, "--server", login(user)]);
    assert.equal((await runAs("backup", "backup")).code, 0);
    for (const stream of ["PURGED", "KV_conf"]) await purgeStream(connection, stream);
    await admin.api.deleteStream("GONE");
    await admin.api.request("CONSUMER.DELETE.WORKED.ship");

    const append = "undo PURGED --append";
    const undos = ["undo PURGED", append, "undo KV_conf", "undo WORKED --consumer ship"];
    const restores = ["GONE", "GONE --if-exists merge", "WORKED --if-exists replace"];
    for (const command of [...undos, ...restores.map((rest) => `restore latest ${rest}`)]) {
      const dryRun = (user: string) => runAs(user, `${command} --dry-run`);
      const [denied, allowed] = await Promise.all([dryRun("backup"), dryRun("restore")]);
      assert.match(denied.stderr, /permission denied.*Connect as the restore user/s, command);
      assert.doesNotMatch(denied.stderr, /Allow the user/, command);
      assert.equal(denied.code, ExitCode.unreachable, command);
      // This restore user lacks the stream's own subjects.
      if (command === append) assert.match(allowed.stderr, /Allow the user to publish to "PURGED"/);
      else assert.equal(allowed.code, 0, `${command}: ${allowed.stderr}`);
    }

    const suggestedUndo = async (user: string, command: string): Promise<string> => {
      const { stdout, stderr } = await runAs(user, command);
      return /relight undo \S*PURGED.*/.exec((stdout + stderr).replaceAll(/\\\n\s*/g, ""))?.[0] ?? stdout + stderr;
    };
    for (const command of ["backup", "undo"]) {
      const undo = await suggestedUndo("backup", command);
      assert.match(undo, /--context <context of the restore user>/, command);
      assert.doesNotMatch(undo, /--server/, command);
    }
    assert.match(await suggestedUndo("restore", "undo"), /^relight undo .*--server/);
  });
});
