import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

const src = fileURLToPath(new URL(".", import.meta.url));

/**
 * The folders inside each folder, from the top down: one may import only those after it. The files that lie directly in
 * a folder have no place in its list. What they import counts for the folders that use them.
 */
const order: Readonly<Record<string, string>> = {
  "": "cli results web agent library drill cluster maintenance account extract restore backup source archive repository jetstream formats system time hints text",
  agent: "notifications http configuration",
  archive: "edit read salvage check",
  backup: "follow import site repository loss account stream reader",
  cli: "correction completion commands setup options output",
  cluster: "status watch advice change apply doctor verify plan diagnose observe ledger state",
  "cluster/apply": "steps",
  drill: "site restore cluster servers",
  formats: "salvage edit directory archive natsarc filestore tar s2 subjects json kernels",
  hints: "flags",
  jetstream: "accounts copies capture connection wire",
  maintenance: "report keys server-configs check retention overview sites release copy history verify inspect",
  repository: "retention verify runs daily losses restores sites log history reports leases keys snapshots packs store",
  "repository/store": "azure gcs s3 disk remote",
  restore: "site target mqtt versions losses choose merge create job swap journal send plan",
  "restore/job": "around",
  "restore/journal": "safety pending",
  "restore/send": "positions copies publish compare",
  "restore/merge": "report consumers append keys",
  "restore/site": "shards",
  source: "merge compare tail",
  system: "workers files",
  web: "ui server",
  "web/server": "activity changes documents access http api",
  "web/ui": "overview activity settings backups stream cluster drills parts",
};

/** What may use the real clock and real timers all the same, and why. */
const realTime: Readonly<Record<string, string>> = {
  "system/clock.ts": "it is the clock",
  "formats/": "it is below system/, and runs in browsers",
  "web/ui/": "it runs in the browser",
  "time/moment.ts": "it is below system/, and its callers can pass the time",
  "jetstream/wire/wire-connection.ts": "it stands in for the NATS client, and measures round trips",
};

/** `setImmediate` takes no time, and the `setTimeout` of a socket watches that socket. */
const usesRealTime =
  /\b(?:Date\.now|performance\.now|process\.(?:hrtime|uptime)|AbortSignal\.timeout)\b|\bnew Date\(\)|(?<![.\w])set(?:Timeout|Interval)\b/;

interface Import {
  readonly from: string;
  /** A path below src/ for a file of the project, else the module's name. */
  readonly to: string;
  readonly own: boolean;
}

const files = globSync("**/*.{ts,tsx}", { cwd: src }).map((file) => file.replaceAll("\\", "/"));
const isTest = (file: string): boolean => file.endsWith(".test.ts") || file.startsWith("../test/");

function importsOf(file: string, text = readFileSync(join(src, file), "utf8")): readonly Import[] {
  // Static imports and exports, dynamic imports, and workers: new URL("./worker.ts", import.meta.url).
  const patterns = [
    /^\s*(?:import|export)\b[^;"']*?\bfrom\s*["']([^"']+)["']/gm,
    /^\s*import\s*["']([^"']+)["']/gm,
    /\bimport\(\s*["']([^"']+)["']/g,
    /\bnew URL\(\s*["'](\.[^"']+\.ts)["']/g,
  ];
  return patterns.flatMap((pattern) =>
    [...text.matchAll(pattern)].map(([, name = ""]) => {
      const own = name.startsWith(".");
      return { from: file, own, to: own ? relative(src, join(src, dirname(file), name)).replaceAll("\\", "/") : name };
    }),
  );
}

/** The folder inside `parent` that holds the file: "" if it lies directly in `parent`, undefined if outside. */
function folderIn(parent: string, file: string): string | undefined {
  const prefix = parent === "" ? "" : `${parent}/`;
  if (!file.startsWith(prefix) || file.startsWith("../")) return undefined;
  const [first = "", ...rest] = file.slice(prefix.length).split("/");
  return rest.length > 0 ? first : "";
}

/** The imports that run up the order of a folder. */
function upwards(imports: readonly Import[]): readonly Import[] {
  const byFile = Map.groupBy(imports, ({ from }) => from);
  return Object.entries(order).flatMap(([parent, names]) => {
    const rankOf = (file: string): number => names.split(" ").indexOf(folderIn(parent, file) ?? "");
    return [...byFile.keys()]
      .filter((file) => rankOf(file) >= 0)
      .flatMap((from) => {
        const reached = new Set([from]);
        for (const file of reached) {
          if (file !== from && folderIn(parent, file) !== "") continue;
          for (const { to, own } of byFile.get(file) ?? []) if (own) reached.add(to);
        }
        return [...reached]
          .filter((to) => rankOf(to) >= 0 && rankOf(to) < rankOf(from))
          .map((to) => ({ from, to, own: true }));
      });
  });
}

const list = (faults: readonly Import[]): string => faults.map(({ from, to }) => `\n  ${from} imports ${to}`).join("");

describe("the house", () => {
  const imports = files.filter((file) => file !== "architecture.test.ts").flatMap((file) => importsOf(file));
  const product = imports.filter(({ from }) => !isTest(from));

  it("sees imports of every kind", () => {
    const text = `import a from "./a.ts";
import {
  b,
  c,
} from "../b/c.ts";
import "node:fs";
export { d } from "./d.ts";
export type * from "./e.ts";
const { f } = await import("../errors.ts");
new Worker(new URL("./g-worker.ts", import.meta.url));`;
    const seen = importsOf("formats/s2/x.ts", text).map(({ to }) => to);
    assert.deepEqual(
      new Set(seen),
      new Set([
        "formats/s2/a.ts",
        "formats/b/c.ts",
        "node:fs",
        "formats/s2/d.ts",
        "formats/s2/e.ts",
        "formats/errors.ts",
        "formats/s2/g-worker.ts",
      ]),
    );
    assert.ok(product.length > 100, `only ${product.length} imports were seen`);
  });

  it("deletes streams only in the restore engine's own steps", () => {
    const deleting = files.filter(
      (file) => !isTest(file) && /\.deleteStream\(|`STREAM\.DELETE\./.test(readFileSync(join(src, file), "utf8")),
    );
    const others = deleting.filter((file) => !/^restore\/(?:restore-missing|(?:create|merge|swap|send)\/)/.test(file));
    assert.deepEqual(others.sort(), [
      // Names that a cluster has assigned, and that no stream has.
      "cluster/apply/steps/delete-stub.ts",
      "cluster/apply/steps/restore-lost.ts",
      // On its own server.
      "drill/restore/drill-restore.ts",
      "jetstream/jetstream-api.ts",
      // The library's plain transfer removes what it has half made.
      "jetstream/restore.ts",
    ]);
  });

  it("knows the place of every folder", () => {
    const folders = new Set(files.filter((file) => !isTest(file)).map((file) => dirname(file)));
    const placed = Object.entries(order).flatMap(([parent, names]) =>
      names.split(" ").map((name) => join(parent, name)),
    );
    assert.deepEqual(
      [...folders].filter((folder) => folder !== "." && !placed.includes(join(folder))),
      [],
    );
  });

  it("sees an import that runs upwards, also inside a folder and through a shared file", () => {
    const planted = [
      { from: "formats/a.ts", to: "jetstream/b.ts", own: true },
      { from: "restore/plan/c.ts", to: "restore/d.ts", own: true },
      { from: "restore/d.ts", to: "restore/send/e.ts", own: true },
      { from: "restore/send/e.ts", to: "restore/plan/f.ts", own: true },
    ];
    assert.deepEqual(
      upwards(planted).map(({ from, to }) => `${from} ${to}`),
      ["formats/a.ts jetstream/b.ts", "restore/plan/c.ts restore/send/e.ts"],
    );
  });

  it("has dependencies downwards only", () => {
    const faults = upwards(product);
    assert.equal(faults.length, 0, `not downwards:${list(faults)}`);
  });

  it("has no files that import each other in a circle", () => {
    const next = new Map<string, readonly string[]>(
      files.map((file) => [file, product.flatMap(({ from, to, own }) => (own && from === file ? [to] : []))]),
    );
    // What imports only files that are in no circle is in none; what is left in the end imports each other.
    for (let before = -1; before !== next.size;) {
      before = next.size;
      for (const [file, imported] of next) if (!imported.some((one) => next.has(one))) next.delete(file);
    }
    assert.deepEqual([...next.keys()], [], "in a circle, or above one");
  });

  it("does not use tests in the product", () => {
    const faults = product.filter(({ to, own }) => own && isTest(to));
    assert.equal(faults.length, 0, `tests are used:${list(faults)}`);
  });

  it("has formats that run in a browser: nothing of Node in them", () => {
    const faults = product.filter(({ from, to, own }) => from.startsWith("formats/") && !own && to.startsWith("node:"));
    assert.equal(faults.length, 0, `Node is used:${list(faults)}`);
    const globals = files.filter(
      (file) =>
        file.startsWith("formats/") &&
        !isTest(file) &&
        /(?<![\w.])(?:Buffer\.|process\.|__dirname|require\()/.test(
          withoutComments(readFileSync(join(src, file), "utf8")),
        ),
    );
    assert.deepEqual(globals, [], "globals of Node are used");
  });

  const linesWith = (pattern: RegExp, within = ""): readonly string[] =>
    files
      .filter((file) => !isTest(file) && file.startsWith(within))
      .flatMap((file) =>
        withoutComments(readFileSync(join(src, file), "utf8"))
          .split("\n")
          .filter((line) => pattern.test(line))
          .map((line) => `${file}: ${line.trim()}`),
      );

  it("reads the marks of restores only through holderOf", () => {
    const readers = linesWith(/\b(?:asideStage|creationMark|restoreLeftover)\(/).map((line) => line.split(":")[0]);
    // The other two define them.
    assert.deepEqual([...new Set(readers)].sort(), [
      "jetstream/name-holder.ts",
      "jetstream/restore-leftovers.ts",
      "jetstream/set-aside-config.ts",
    ]);
  });

  it("asks repository/losses/ what a stream has lost, because an entry is outdated once a restore has run", () => {
    const filesWith = (pattern: RegExp): readonly string[] => [
      ...new Set(linesWith(pattern).map((line) => line.split(":")[0] as string)),
    ];
    // These write entries, or read them as of a point in time.
    const isAboutEntries = (file: string): boolean => /^(?:repository|backup|source)\//.test(file);
    const interpreting = filesWith(/\.beforeLosses\b|\blosses(?:ToCarry|IgnoringRestores)\(/);
    assert.deepEqual(interpreting.filter((file) => !isAboutEntries(file)).sort(), [
      // A release rewrites the entry, and a fallback replaces what the entry names.
      "maintenance/release/release-stream.ts",
      "maintenance/verify/plan-fallback.ts",
      // Which of the open losses have a pin, and when a stream was recreated.
      "restore/choose/earlier-accidents.ts",
      "restore/site/lost-with-site.ts",
    ]);
    const viewsOfToday = filesWith(/\bwas(?:Present|Missing)\b/).filter((file) =>
      /^(?:agent|web|library|maintenance\/overview)\//.test(file),
    );
    // Each of these describes a backup.
    assert.deepEqual(viewsOfToday.sort(), [
      "maintenance/overview/last-drills.ts",
      "maintenance/overview/site-facts.ts",
      "maintenance/overview/unfinished-alarms.ts",
      "web/server/documents/backups-document.ts",
    ]);
    const readers = filesWith(/\bvanishedAt\b/);
    assert.ok(readers.length <= 25, `use wasPresent or the loss status instead of vanishedAt:\n${readers.join("\n")}`);
  });

  it("chooses backups, and starts a restore from a repository, only through restoreFromRepository", () => {
    const callersOf = (names: string): readonly string[] => {
      const lines = linesWith(new RegExp(`(?<!function )\\b(?:${names})\\(`));
      return [...new Set(lines.map((line) => line.split(":")[0] ?? ""))].sort();
    };
    const entryPoint = "restore/restore-from-repository.ts";
    // A recovery step looks at the choice first, and then passes it to the entry point.
    assert.deepEqual(callersOf("chooseBackups"), ["cluster/apply/recovery-backups.ts", entryPoint]);
    assert.deepEqual(callersOf("optionsToRestore"), [entryPoint]);
    const choosers = callersOf("withLosses|recoveryStates|markAfterLoss");
    assert.deepEqual(
      choosers.filter((file) => !file.startsWith("restore/choose/")),
      [],
    );
    assert.deepEqual(callersOf("restoreSources|restoreWithoutWaiting"), [
      // These two restore directories.
      "account/restore-configuration.ts",
      "cluster/apply/recovery-backups.ts",
      // A drill restores its sample on its own server.
      "drill/restore/restore-batch.ts",
      entryPoint,
      // The restore of all accounts, which has its own plan.
      "restore/restore-missing.ts",
      "restore/restore-sources.ts",
    ]);
  });

  it("requests snapshots only through the guard for replicated queues", () => {
    const callers = linesWith(/(?<!\* .*)\bsnapshotStream\(/).map((line) => line.split(":")[0]);
    assert.deepEqual([...new Set(callers)].sort(), ["jetstream/request-snapshot.ts", "jetstream/snapshot.ts"]);
  });

  it("uses the connected server's version only where no stream is concerned", () => {
    const readers = linesWith(/\bapi\.serverVersion\b/).map((line) => line.split(":")[0]);
    // In snapshot.ts it is the default for users of the library.
    assert.deepEqual([...new Set(readers)].sort(), [
      "cli/report-pending.ts",
      "jetstream/snapshot.ts",
      "maintenance/check/check-accounts.ts",
    ]);
  });

  it("ST-15: lets only retention, a person's commands and the removal of half-written objects delete backups", () => {
    const users = new Set(linesWith(/\.deleting\b/).map((line) => line.split(":")[0]));
    assert.deepEqual([...users].sort(), [
      "maintenance/sites/change-site.ts",
      "repository/repository.ts",
      "repository/retention/forget.ts",
      "repository/retention/holds.ts",
      "repository/retention/prune.ts",
      "repository/retention/spent-notes.ts",
      "repository/retention/trim-packs.ts",
      "repository/runs/truncated-objects.ts",
    ]);
  });

  it("puts values into suggested commands only with shellCommand or suggested", () => {
    const command =
      /(?<!(?:shellCommand|suggested)`)\b(?:relight|nats)(?: [a-z-]+)+ [^ `"(]*\$\{(?!shellCommand|suggested)/;
    const flag =
      /(?<!(?:shellCommand|suggested)`[^`]*)--(?:accept|account|as|backups|drain|gone|release|restore|stream) \$\{/;
    assert.deepEqual([...linesWith(command), ...linesWith(flag)], []);
  });

  const filesWith = (pattern: RegExp, within = ""): readonly string[] =>
    [...new Set(linesWith(pattern, within).map((line) => line.split(":")[0] ?? ""))].sort();

  it("looks for commands in a text only to complete and to display them", () => {
    assert.deepEqual(filesWith(/\b(?:readHint|commandsIn)\(/), [
      "hints/read-hint.ts",
      "hints/suggested-commands.ts",
      "web/ui/advice.ts",
    ]);
    const pattern = /(?:[(=,:] ?|\[)\/[^/ ][^/]*relight[ \\]|\.(?:includes|startsWith)\(["`]relight /;
    // A released restore has written its mark into the stream's description.
    assert.deepEqual(filesWith(pattern), ["hints/read-hint.ts", "jetstream/restore-leftovers.ts"]);
  });

  it("takes the commands that end a loss from lossRemedy", () => {
    const views = [
      "maintenance/overview/history-alarms",
      "maintenance/overview/consumer-alarms",
      "cli/output/losses",
      "cli/output/repository-backup-report",
      "cli/commands/status",
      "web/ui/",
    ];
    assert.deepEqual(
      views.flatMap((view) => linesWith(/relight (?:undo|release|restore latest)\b/, view)),
      [],
    );
  });

  it("takes the id of a cluster step apart only to display it", () => {
    const pattern =
      /(?:startsWith\(["`]|\/\^(?:\(\?:)*)(?:wait|ask|add-node|restore|delete-stub)[:|]|endsWith\(`:|astIndexOf\(":"\)/;
    const readers = ["cluster/", "cli/output/", "web/"].flatMap((folder) => filesWith(pattern, folder));
    assert.deepEqual(readers, ["cluster/plan/step-label.ts"]);
  });

  it("sees every way to read the real clock or to set a real timer", () => {
    const real = ["Date.now()", "{ now: Date.now }", "new Date()", "performance.now()", "process.hrtime.bigint()"];
    const timers = ["setTimeout(end, 5)", "setInterval(tick)", "{ setTimeout as sleep }", "AbortSignal.timeout(5)"];
    const others = ["new Date(clock.now())", "socket.setTimeout(0)", "setImmediate()", "clock.after(5, end)"];
    const seen = [...real, ...timers, ...others].filter((line) => usesRealTime.test(line));
    assert.deepEqual(seen, [...real, ...timers]);
  });

  it("takes its time from the clock, so that tests can move it", () => {
    const exempt = Object.keys(realTime);
    const faults = linesWith(usesRealTime).filter((line) => !exempt.some((path) => line.startsWith(path)));
    assert.deepEqual(faults, []);
  });

  it("prints JSON only with visibleJson", () => {
    assert.deepEqual(linesWith(/\$\{JSON\.stringify\(.*\\n`/, "cli/"), []);
  });

  it("has no drawer for everything: no utils, helpers, common or misc", () => {
    const drawers = files.filter((file) => /(?:^|[/-])(?:utils?|helpers?|common|misc)(?:\.|\/|-)/.test(file));
    assert.deepEqual(drawers, []);
  });

  it("names files in kebab-case", () => {
    const others = files.filter((file) => !/^(?:[a-z0-9-]+\/)*[a-z0-9]+(?:-[a-z0-9]+)*(?:\.[a-z]+)*\.tsx?$/.test(file));
    assert.deepEqual(others, []);
  });
});

function withoutComments(text: string): string {
  return text.replace(/\/\*.*?\*\//gs, "").replace(/\/\/.*$/gm, "");
}
