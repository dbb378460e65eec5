// Each operation has tests of its own. These check that a command gives it exactly what the operator typed.
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Fields, WiringScene } from "../../test/support/wiring/wiring-scene.ts";
import { ExitCode } from "../errors.ts";

const { ok, usage } = ExitCode;
const scene = new WiringScene();
const itPasses = scene.itPasses.bind(scene);
const prod = "-r repo --site prod";
/** Only the flag selects this site. The server address would select prod. */
const first = "-r repo --site first";
const system = "--system-user sys --system-password secret";
const past = "2020-01-01T00:00:00.000Z";
const pastNanos = "1577836800000000000";
const dryRun = { "--dry-run": { dryRun: true } };
const force = { "--force": { force: true } };

/** The same variants, for an operation that takes the fields in a nested object. */
function nestIn(parent: string, variants: Record<string, Fields>): Record<string, Fields> {
  const nest = (fields: Fields) => Object.entries(fields).map(([path, value]) => [`${parent}.${path}`, value]);
  return Object.fromEntries(
    Object.entries(variants).map(([flags, fields]) => [flags, Object.fromEntries(nest(fields))]),
  );
}

before(() =>
  scene.start({
    "plan.json": JSON.stringify({ format: "relight-cluster-plan", formatVersion: 1, steps: [{ id: "one" }] }),
    "empty-plan.json": JSON.stringify({ format: "relight-cluster-plan", formatVersion: 1, steps: [] }),
    "stream.json": JSON.stringify({ name: "A", max_msgs: 7 }),
    "rules.yaml": "repository: repo\nsite: prod\ntargets: { A: { retention: { keep_last: 20 } } }",
    "old.txt": "the old password",
    "new.txt": "the new password",
  }),
);
after(() => scene.stop());

describe("retention commands", () => {
  itPasses(
    `forget ${prod} --keep-last 9`,
    "forgetBackups",
    { args: ["prod"], last: 9 },
    {
      ...dryRun,
      "--keep-hourly 2 --keep-daily 3 --keep-weekly 4": { hourly: 2, daily: 3, weekly: 4 },
      "--keep-monthly 5 --keep-yearly 6": { monthly: 5, yearly: 6 },
      "--keep-within 2h --keep-point-in-time 1h": { withinMs: 7_200_000, momentsMs: 3_600_000 },
      "--stream A --stream APP/B": { streams: ["APP/A", "APP/B"] },
      "--grace 7d": usage,
      latest: usage,
    },
  );
  itPasses(
    `forget ${prod}`,
    "forgetBackups",
    { args: ["prod"], "only.length": 1 },
    {
      "": usage,
      "--stream A": usage,
      latest: {},
      "latest --dry-run": { dryRun: true },
      "latest --stream A": { streams: ["APP/A"] },
    },
  );
  itPasses("forget -r repo", "forgetBackups", {}, { "": usage, latest: usage, "--stream A --keep-last 1": usage });
  // A time is no snapshot. Otherwise the last one before it would be deleted.
  itPasses(`forget 0s ${prod}`, "forgetBackups", {}, { "": usage });
  const withFile = `forget ${prod} --keep-last 9 --agent-config rules.yaml`;
  itPasses(withFile, "recordFileRules", { args: ["prod"], "perStream.0.last": 20 }, dryRun);
  itPasses(`${withFile} --dry-run`, "forgetBackups", { "atLeast.0.last": 20 });
  const pruneDefaults = { args: [["first"]], maxRewriteBytes: 2 ** 30 };
  const pruneFlags = { "--grace 1h": { graceMs: 3_600_000 }, "--max-repack-size 1MiB": { maxRewriteBytes: 2 ** 20 } };
  itPasses(`prune ${first}`, "pruneSites", pruneDefaults, { ...pruneFlags, ...dryRun });
  itPasses(`forget ${first} --keep-last 9 --prune`, "pruneSites", pruneDefaults, { ...pruneFlags, "--dry-run": ok });
  itPasses(`hold ${past} ${first}`, "holdSnapshots", { args: ["first", past] }, dryRun);
  itPasses(`release ${past} ${first}`, "releaseSnapshots", { args: ["first", past] }, dryRun);
  itPasses(`release APP/A ${first}`, "releaseStreams", { args: ["first", ["APP/A"]] }, { "--dry-run": ok });
  itPasses(
    `verify ${first}`,
    "verifySites",
    { args: [["first"]], share: 0 },
    {
      "--accept-damage": { accepts: true },
      "--read-data": { share: 1 },
      "--read-data-subset 50%": { share: 0.5 },
      "--accept-damage --shard 0/2": usage,
    },
  );
  itPasses(`verify ${prod} --against-live`, "siteOfServers", { dryRun: true, site: "prod" });
  itPasses(
    `verify ${prod} --against-live`,
    "compareLive",
    { "args.0": "prod" },
    {
      "--exclude A --shard 1/2": { exclude: ["A"], shard: { index: 1, count: 2 } },
    },
  );
});

describe("key commands", () => {
  const encrypted = "-r encrypted --password-file old.txt";
  before(() => scene.run(`init ${encrypted}`));
  itPasses(`key remove 1a2b ${encrypted}`, "removeKey", { "args.1": "1a2b" }, dryRun);
  itPasses(
    `key rotate ${encrypted} --name me`,
    "rotateKeys",
    { holder: { password: "the old password", name: "me" } },
    {
      ...dryRun,
      "--remove-others": { removeOthers: true },
      "--new-password-file new.txt": { holder: { password: "the new password", name: "me" } },
      "--recipient age1x": { holder: { recipients: ["age1x"], name: "me" } },
    },
  );

  it("key add adds no key in a dry run, and a --write-only key cannot read messages", async () => {
    const add = `key add ${encrypted} --new-password-file new.txt --write-only`;
    const withNewKey = "-r encrypted --password-file new.txt";
    await scene.run(`${add} --dry-run`);
    assert.equal(JSON.parse(await scene.run(`key list ${encrypted} --json`)).keys.length, 1);
    await scene.run(add);
    await scene.run(`backup ${withNewKey}`);
    await scene.run(`export-dir latest secret C ${withNewKey}`, 12);
  });
});

describe("site and copy commands", () => {
  const confirmation = { ...dryRun, "--yes": { agree: true }, "<yes": { agree: true }, "<no": { agree: "CANCELLED" } };
  itPasses("site remove first -r repo", "removeSite", { name: "first", agree: "USAGE" }, confirmation);
  itPasses("site move first -r repo", "moveSite", { name: "first", agree: "USAGE" }, confirmation);
  itPasses(
    "site move first --to prod -r repo",
    "moveSite",
    { name: "first", to: "prod", agree: "USAGE" },
    confirmation,
  );
  itPasses("site keep first -r repo", "keepSite", { name: "first" }, dryRun);
  itPasses("site rename first next -r repo", "renameSite", { name: "first", newName: "next" }, dryRun);
  itPasses(
    `copy ${first} --to copy`,
    "copySite",
    { "args.0": "first", snapshots: undefined },
    {
      ...dryRun,
      [`latest ${past}`]: { snapshots: ["latest", past] },
    },
  );
  itPasses(`copy ${first} --to copy`, "copyRecordedPolicy", { args: ["first", "first"] }, { "--dry-run": ok });
});

const limitChoices = nestIn("choices", {
  "--lift-max-age": { liftMaxAge: true },
  "--lift-inactive-threshold": { liftInactiveThreshold: true },
});
const confirmation = { "--yes": { agree: true }, "<yes": { agree: true }, "<no": { agree: false } };
const commonChoices = {
  ...confirmation,
  ...limitChoices,
  ...nestIn("choices", { ...dryRun, "--replicas 3": { replicas: 3 }, "--drop-placement": { dropPlacement: true } }),
};

describe("restore commands", () => {
  const siteChoices = {
    ...commonChoices,
    ...nestIn("choices", {
      "--if-exists skip": { ifExists: "skip" },
      "--if-exists merge --append": { ifExists: "merge", append: true },
      "--if-exists merge --no-append --keep-order": { ifExists: "merge", append: false, keepOrder: true },
    }),
  };
  const accountChoices = {
    ...siteChoices,
    ...nestIn("choices", {
      "--if-exists replace": { ifExists: "replace" },
      [`--subject A --last-seq 2 --before ${past}`]: {
        "cut.select": { subjects: ["A"], lastSequence: 2, before: pastNanos },
      },
    }),
  };
  const streamChoices = {
    ...accountChoices,
    ...nestIn("choices", { "--as NEW": { as: "NEW" }, "--config stream.json": { "config.max_msgs": 7 } }),
  };
  const defaults = {
    "options.agree": "USAGE",
    "options.choices.ifExists": "fail",
    "options.choices.append": undefined,
  };
  const latest = { ...defaults, args: ["prod"], snapshot: "latest", "route.from": "prod" };
  const selection = {
    "APP/A C": { streams: ["APP/A", "C"] },
    [`--at ${past}`]: { at: past },
    "--salvage": { salvage: true },
    "--shard 1/2": { "shard.index": 1, "shard.count": 2 },
    "--site first --to-site prod": { args: ["first"], "route.from": "first" },
    "--tail": { "options.choices.start": { tail: true } },
    "--first-seq 2": { "options.choices.start": { sequence: 2 } },
    [`--after ${past}`]: { "options.choices.start": { time: pastNanos } },
    "--lost --if-exists merge": { streams: ["APP/A", "APP/B"], "options.choices.ifExists": "merge" },
    "B --lost --if-exists merge": { streams: ["APP/B"], "options.choices.ifExists": "merge" },
    "--lost --if-exists skip": usage,
  };
  const allAccounts = `-r repo --all-accounts ${system}`;

  itPasses("restore latest -r repo", "restoreAccount", latest, { ...selection, ...nestIn("options", streamChoices) });
  itPasses(`restore latest ${allAccounts}`, "restoreAllAccounts", latest, {
    ...selection,
    ...nestIn("options", siteChoices),
    "--what-fits": { "options.choices.whatFits": true },
    "--map-account APP=NEW": { "options.choices.accountMap": [["APP", "NEW"]] },
    "--if-exists replace": usage,
    "--as NEW": usage,
    "--subject A": usage,
  });
  itPasses(
    "restore latest APP/A -r repo --if-exists replace",
    "restoreAccount",
    { "options.choices.safetyDirectory": undefined },
    nestIn("options.choices", {
      "--safety-dir safe": { safetyDirectory: "safe" },
      "--safety-snapshot": {},
      [`--all-accounts ${system}`]: {},
    }),
  );
  itPasses("stream restore dump/A --safety-dir safe", "restoreDirectories", { "choices.safetyDirectory": "safe" });
  itPasses("account restore dump --safety-dir safe", "restoreAccountBackup", {
    "options.choices.safetyDirectory": "safe",
  });
  itPasses(`restore ${past} -r repo`, "restoreAccount", { snapshot: past }, { "--lost --if-exists merge": usage });
  itPasses(`restore ${past} ${allAccounts}`, "restoreAllAccounts", { snapshot: past });
  for (const command of ["restore latest -r repo", `restore latest ${allAccounts}`, "undo A -r repo"])
    itPasses(
      command,
      "sitesOfRestore",
      {},
      { ...dryRun, "--site first --to-site prod": { site: "first", toSite: "prod" } },
    );
  itPasses(
    "stream restore dump/A",
    "restoreDirectories",
    { agree: "USAGE", "choices.ifExists": "fail", "sources.length": 1 },
    streamChoices,
  );
  itPasses(
    "account restore dump",
    "restoreAccountBackup",
    { ...defaults, path: "dump" },
    {
      ...nestIn("options", accountChoices),
      "--update-streams": { update: { agree: false } },
      "--update-streams <no": { update: { agree: false }, "options.agree": false },
      "--update-streams --yes": { update: { agree: true }, "options.agree": true },
    },
  );
});

describe("undo", () => {
  itPasses("undo -r repo", "sitesOfRestore", { dryRun: true });
  itPasses(
    "undo APP/A -r repo",
    "chooseBackups",
    { args: ["prod"], purpose: "undo", streams: ["APP/A"] },
    {
      [`--at ${past} --key a --key b`]: { at: past, keys: ["a", "b"] },
      "--key a --safety-dir safe": { keys: ["a"] },
      "--consumer ship": { consumer: "ship" },
      "--consumer ship --append": usage,
      "--consumer ship --key a": usage,
      "--site first": ExitCode.failed,
    },
  );
  itPasses(
    "undo A -r repo",
    "restoreSources",
    { agree: "USAGE", "choices.ifExists": "merge", "choices.append": undefined, "sources.length": 1 },
    {
      ...commonChoices,
      ...nestIn("choices", {
        "--append": { append: true },
        "--no-append --keep-order": { append: false, keepOrder: true },
        "--tail": { start: { tail: true } },
        "--safety-dir safe --dry-run": { safetyDirectory: "safe", dryRun: true },
        "--config stream.json": { "config.max_msgs": 7 },
      }),
    },
  );
  itPasses("undo APP/A --cancel -r repo", "cancelUndo", { args: ["A"] }, { ...dryRun, "--key a": usage });
  itPasses("undo OTHER/A --cancel -r repo", "cancelUndo", {}, { "": ExitCode.failed });
});

describe("cluster commands", () => {
  const cluster = `${system} --ledger ledger.json`;
  const prompts = { "": usage, "<no": { confirm: false }, "<yes": { confirm: true }, "--yes": { confirm: undefined } };
  const sharedFlags = {
    "--allow-loss APP/A": { "words.released": ["APP/A"] },
    "--without-spare": { "words.withoutSpare": true },
    "--backups dump": { backups: ["dump"] },
    "--audit audit.log": { audit: "audit.log" },
    [prod]: { repository: "prod" },
  };
  itPasses(`cluster apply ${cluster}`, "applyRecovery", {}, prompts);
  itPasses(
    `cluster apply ${cluster} --yes`,
    "applyRecovery",
    { ledger: "ledger.json", only: undefined, maxWaitMs: 900_000 },
    {
      ...sharedFlags,
      ...limitChoices,
      ...nestIn("words", {
        "--gone n2 n3": { gone: ["n2", "n3"] },
        "--restore APP/A": { restore: ["APP/A"] },
        "--drain n1": { drain: ["n1"] },
        "--if-exists merge": { ifExists: "merge" },
        "--cluster west": { cluster: "west" },
        "--drop-placement": { dropPlacement: true },
      }),
      "--accept APP/A": { accept: ["APP/A"] },
      "--wait 1h": { maxWaitMs: 3_600_000 },
      "plan.json": { only: ["one"] },
      "empty-plan.json": { only: [] },
      "plan.json --dry-run": usage,
      // The planner runs instead, and rejects a server without a cluster.
      "--dry-run": usage,
    },
  );

  const removal = {
    ...prompts,
    ...dryRun,
    "--force n3": { force: true },
    "--force n3 --dry-run": { force: true, dryRun: true },
    "--force n": usage,
    "--force n33 --yes": usage,
  };
  itPasses(`server raft peer-remove n3 ${cluster}`, "removeServer", { server: "n3", ledger: "ledger.json" }, removal);
  itPasses(
    `server raft peer-remove n3 ${cluster} --yes`,
    "removeServer",
    { force: false, "words.restore": [], "words.drain": [] },
    sharedFlags,
  );
  itPasses(
    `stream cluster peer-remove A n3 ${cluster}`,
    "changeStream",
    { change: { verb: "peer-remove", stream: "A", server: "n3" } },
    removal,
  );
  itPasses(
    `stream cluster move A --from n3 ${cluster}`,
    "changeStream",
    { change: { verb: "move", stream: "A", server: "n3" }, force: false },
    dryRun,
  );
  itPasses(
    `stream cluster step-down A --preferred n3 ${cluster}`,
    "changeStream",
    { change: { verb: "step-down", stream: "A", preferred: "n3" }, force: false },
    dryRun,
  );
});

describe("commands that overwrite files with --force", () => {
  const accountFlags = { ...force, "--allow-empty": { allowEmpty: true } };
  const editFlags = { ...force, "--force --dry-run": { force: true, target: undefined } };
  itPasses("stream backup A out", "backupStream", { stream: "A", directory: "out", consumers: true }, force);
  itPasses("account backup out", "backupEachStream", { directory: "out", consumers: true }, accountFlags);
  itPasses(
    "account backup out --layout config",
    "backupConfiguration",
    { directory: "out" },
    { ...accountFlags, "--data": { data: true } },
  );
  itPasses(
    `export-dir latest out A ${first}`,
    "selectStreams",
    { args: ["first"], streams: ["A"] },
    { [`--at ${past}`]: { at: past } },
  );
  itPasses(
    `export-dir latest out A ${first}`,
    "exportStreams",
    { directory: "out", "states.length": 1 },
    { ...force, ...dryRun, "--salvage": { salvage: true } },
  );
  itPasses("archive edit dump/A out --last-seq 2", "editArchive", { target: "out" }, editFlags);
  itPasses("archive convert dump/A out --to v1", "editArchive", { target: "out" }, editFlags);
  itPasses("archive convert dump/A out --to tgz", "editToTgz", { target: "out" }, { ...force, "--dry-run": ok });
  itPasses(
    "archive convert dump out --to v1",
    "convertAccount",
    { target: "out" },
    { ...force, ...dryRun, "--salvage": { salvage: true } },
  );
});
