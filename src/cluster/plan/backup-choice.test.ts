import assert from "node:assert/strict";
import { it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  created,
  firstStream,
  ledgerEntry,
  liveStream,
  newMessages,
  noAnswer,
  oldMessages,
  openLoss,
  owed,
  recreatedAt,
  replicaAt,
  type Scenario,
  streamSettings,
  viewFor,
  withAccount,
  withShop,
} from "../../../test/support/situation-parts.ts";
import { backup, before, unanswered } from "../../../test/support/sketch-situation.ts";
import { forPendingRestore, hasLostMessages } from "./best-backup.ts";
import { coverageOf, isLossAllowed } from "./coverage.ts";
import { lessThanBackups } from "./less-than-backup.ts";
import { isNamedByOperator, noWords, type UsableBackup } from "./plan-request.ts";
import { savedAccount } from "./saved-account.ts";
import { backUpStep } from "./simple-steps.ts";

type Backups = readonly Partial<UsableBackup>[];
const toBackups = (backups: Backups): UsableBackup[] =>
  backups.map((changes) => backup("ONE", 500, { created, ...changes }));

decisionTable(
  "--allow-loss for APP/ONE",
  (released: string) => isLossAllowed(viewFor({ words: { released: [released] } }), "APP", "ONE"),
  {
    "matches its name": ["APP/ONE", true],
    "matches its account's wildcard": ["APP/*", true],
    ...Object.fromEntries(
      [
        "APP/ON",
        "APP/ONES",
        "PP/ONE",
        "MYAPP/ONE",
        "SHOP/ONE",
        "APP/one",
        "ONE",
        "APP",
        "APP/",
        "APP/O*",
        "AP/*",
        "APPS/*",
        "SHOP/*",
        "*",
      ].map((word) => [`does not match ${word}`, [word, false] as const]),
    ),
  },
);

decisionTable("--restore for APP/ONE", (key: string) => isNamedByOperator({ ...noWords, restore: [key] }, "APP/ONE"), {
  "matches its name": ["APP/ONE", true],
  ...Object.fromEntries(
    ["APP/ON", "APP/ONES", "PP/ONE", "SHOP/ONE", "APP/*"].map((word) => [
      `does not match ${word}`,
      [word, false] as const,
    ]),
  ),
});

const recent = { path: "other", takenAt: before(1_000) };
const longer = { path: "other", lastSeq: 600, takenAt: owed.since };
const foreign = { created: recreatedAt };

function chooseForPending(list: Backups, pending = owed): number {
  const backups = toBackups(list);
  const chosen = forPendingRestore(backups, pending);
  return chosen ? backups.indexOf(chosen) : -1;
}

decisionTable("the backup for a pending restore", chooseForPending, {
  "is recognised by its path": [[{ takenAt: recent.takenAt }], 0],
  "is recognised by its time after a move": [[{ ...foreign, path: "moved" }], 0],
  "is not one from after the loss": [[recent], -1],
  "is not a later one at its path with another end": [[{ takenAt: recent.takenAt, lastSeq: 501 }], -1],
  "is not a later one at its path with another count": [[{ takenAt: recent.takenAt, messages: 3 }], -1],
  "is a longer one from before the loss": [[longer, {}], 0],
  "is not a longer one of another stream": [[{ ...longer, ...foreign }, {}], 1],
  "may lack a creation time": [[{ ...longer, created: null }, {}], 0],
  "may have any creation time if the recorded one has none": [[{ ...longer, ...foreign }, { created: null }], 0],
  "may be matched by its messages": [
    [{ ...longer, ...foreign, trace: oldMessages(600) }, { trace: oldMessages(500) }],
    0,
  ],
  "does not have newer messages under the same sequences": [
    [{ ...longer, trace: newMessages(600) }, { trace: oldMessages(500) }],
    1,
  ],
  "does not have older messages under the same sequences": [
    [{ ...longer, trace: oldMessages(600) }, { trace: newMessages(500) }],
    1,
  ],
});

decisionTable(
  "a backup that the repository has redated",
  (changes: Partial<UsableBackup>) =>
    chooseForPending([{ path: "other", messages: 3, ...changes }], { ...owed, since: before(9e6) }),
  {
    "still counts": [{ takenAt: before(4e6) }, 0],
    "counts at the recorded time": [{}, 0],
    "cannot be newer": [recent, -1],
    "cannot have another end": [{ lastSeq: 499 }, -1],
    "cannot be of another stream": [foreign, -1],
  },
);

function choose({ list, ...scenario }: Scenario & { list: Backups }): number | string {
  const backups = toBackups(list);
  const coverage = coverageOf(
    viewFor({ streams: [unanswered("ONE")], memory: [ledgerEntry()], backups, ...scenario }),
    "APP",
    "ONE",
  );
  if (coverage.backup === null) return coverage.isOwn ? "inconsistent" : "none";
  return coverage.isOwn ? backups.indexOf(coverage.backup) : "foreign";
}
const anonymous = { account: null, created: null };
const shopHasName = { later: withShop([liveStream(5, foreign)]) };

decisionTable("the best backup", choose, {
  "is the newer of two equal ones": [{ list: [{}, recent] }, 1],
  "is the newer of two equal ones in either order": [{ list: [recent, {}] }, 0],
  "is not of another account": [{ list: [{ account: "APP2" }] }, "none"],
  "may lack an account if the name is unique": [{ list: [anonymous] }, 0],
  "must not lack an account otherwise": [{ list: [anonymous], ...shopHasName }, "none"],
  "is not from after the last replica was given up": [{ list: [recent], memory: [ledgerEntry({ owed })] }, "none"],
  "is not of a refilled stub": [
    { list: [{ lastSeq: 600, trace: newMessages(600) }, {}], memory: [ledgerEntry({ counters: oldMessages(500) })] },
    1,
  ],
  "is of the latest stream that had messages, without a ledger": [
    { memory: [], list: [{ lastSeq: 900 }, { ...foreign, takenAt: before(9_000) }, { ...recent, lastSeq: 0 }] },
    1,
  ],
});

decisionTable(
  "a backup has lost messages",
  (changes: Partial<UsableBackup>) => hasLostMessages(backup("ONE", 301, changes), openLoss),
  {
    "if it reaches the first of them": [{}, true],
    "unless it ends earlier": [{ lastSeq: 300 }, false],
    "unless it dates from the loss": [{ takenAt: openLoss.until }, false],
    "if the repository says so": [{ ...recent, isOfOpenLoss: true }, true],
  },
);

function shortfalls({ list = [{}], ...scenario }: Scenario & { list?: Backups }): string {
  const view = viewFor({ streams: [liveStream(5)], backups: toBackups(list), ...scenario });
  return lessThanBackups(view)
    .map(({ key, same, backup }) => `${key} ${same ? "same" : "other"} ${backup.lastSeq}`)
    .join();
}
const atBackup = { "APP/ONE": owed.takenAt };
const accepted: Scenario = { ledger: (ledger) => ({ ...ledger, accepted: atBackup }) };
const deletedByClient: Scenario = {
  ledger: (ledger) => ({ ...ledger, accepted: atBackup, deletedOnRequest: atBackup }),
};
const requested = { words: { restore: ["APP/ONE"] } };
const superseded = { role: "superseded" } as const;
const same = "APP/ONE same 500";
const other = "APP/ONE other 500";
const laterRun = (ms: number): Partial<UsableBackup> => ({
  account: "SHOP",
  stream: "TWO",
  takenAt: before(3_600_000 - ms),
});
const refilled = { streams: [liveStream(500, { state: newMessages(500) })] };
const inMemory = { trace: oldMessages(500), settings: streamSettings({ storage: "memory" }) };

decisionTable("a stream has less than its backup", shortfalls, {
  "if it ends one sequence earlier": [{ streams: [liveStream(499)] }, same],
  "unless a replica has the messages": [{ streams: [liveStream(5, { replicas: [replicaAt("n2", 500)] })] }, ""],
  "unless it has no leader": [{ streams: [liveStream(5, { leader: null })] }, ""],
  "unless its state is unknown": [{ streams: [liveStream(5, { state: noAnswer })] }, ""],
  "unless the backup is empty": [{ list: [{ messages: 0 }] }, ""],
  "unless the backup is of another account": [{ list: [{ account: "SHOP" }] }, ""],
  "if it reused the sequences": [{ ...refilled, list: [{ ...foreign, trace: oldMessages(500) }] }, other],
  "if it reused them in memory": [{ ...refilled, list: [inMemory] }, same],
  "unless it was republished into memory": [{ ...refilled, list: [{ ...inMemory, ...foreign }] }, ""],
  "unless the operator accepted that": [{ ...accepted, ...requested, list: [{}, superseded] }, ""],
  "unless a client recreated it": [deletedByClient, ""],
  "if a client recreated it and the operator asks for it": [{ ...deletedByClient, ...requested }, same],
  "if a client recreated it and the repository kept the old one": [{ ...deletedByClient, list: [superseded] }, other],
  "by the newest superseded backup": [
    {
      list: [
        { ...superseded, lastSeq: 900 },
        { ...superseded, ...recent },
        { ...superseded, lastSeq: 100, takenAt: before(9e6) },
      ],
    },
    other,
  ],
  "if it is missing and was in the latest run": [{ streams: [], list: [{}, laterRun(3_600_000)] }, other],
  "unless a later run lacks it": [{ streams: [], list: [{}, laterRun(3_600_001)] }, ""],
  "if it is missing and was backed up on its own": [{ streams: [], list: [{ role: "single" }, laterRun(9e6)] }, other],
  "unless it is missing and superseded": [{ streams: [], list: [superseded] }, ""],
  "unless the ledger reports it missing": [{ streams: [], memory: [ledgerEntry()] }, ""],
  "if only another account is unlisted": [{ streams: [], later: withShop([], noAnswer) }, other],
  "unless its account is unlisted": [{ streams: [], later: withAccount({ inventory: noAnswer }) }, ""],
  "in the connected account by default": [{ streams: [], list: [anonymous] }, other],
  "in the only account with its name": [{ streams: [], ...shopHasName, list: [anonymous] }, "SHOP/ONE other 500"],
  "in the account with the exact creation time": [
    { later: withShop([liveStream(5, { created: "2026-01-01T00:00:00.5Z" })]), list: [{ account: null }] },
    same,
  ],
  "in the account with a close creation time": [
    { ...shopHasName, list: [{ account: null, created: before(20_500) }] },
    "SHOP/ONE same 500",
  ],
  "in no account if two match": [{ later: withShop([liveStream(5)]), list: [{ account: null }] }, ""],
});

const noCredentials = withAccount({ inventory: { unseen: "no-account-credential" } });

decisionTable(
  "a backup before a risky step",
  ({ saved, ...scenario }: Scenario & { saved: Partial<UsableBackup> }) => {
    const view = viewFor({
      streams: [liveStream(500, { replicas: [] })],
      backups: [backup("ONE", 499, saved)],
      ...scenario,
    });
    return backUpStep(view, firstStream(view), "")?.arguments.lastSeq ?? "skipped";
  },
  {
    "is taken if one message is missing": [{ saved: {} }, 500],
    "is skipped if a fresh one is complete": [{ saved: { lastSeq: 500, takenAt: before(86_400_000) } }, "skipped"],
    "is taken if that is stale": [{ saved: { lastSeq: 500, takenAt: before(86_400_001) } }, 500],
    "is taken once per run": [{ saved: { isOfThisRun: true } }, "skipped"],
    "is taken for each account": [{ saved: { isOfThisRun: true, account: "SHOP" } }, 500],
    "is left to the repository without credentials": [{ saved: { isListed: true }, later: noCredentials }, "skipped"],
    "is not left to a directory": [{ saved: {}, later: noCredentials }, 500],
    "is not left to an unverified backup": [{ saved: { isListed: true, proven: false }, later: noCredentials }, 500],
    "is not left to another account's backups": [
      { saved: { isListed: true, account: "SHOP" }, later: noCredentials },
      500,
    ],
    "is not skipped because a listing timed out": [
      { saved: { isListed: true }, later: withAccount({ inventory: noAnswer }) },
      500,
    ],
  },
);

it("a removal gives up only those streams of an unlisted account that no server has", () => {
  const backups = ["ONE", "TWO"].map((name) => backup(name, 500, { isListed: true }));
  const account = savedAccount(viewFor({ streams: [liveStream(500)], backups }), "APP");
  assert.deepEqual(
    account?.givesUp.map(({ stream }) => stream),
    ["TWO"],
  );
});
