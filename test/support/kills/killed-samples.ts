import { releasedSample } from "../released-samples.ts";
import type { JobName, Source } from "./jobs.ts";

/** A job that a release did not finish, because it was killed. The release is in its name, or else it is bd56c26f. */
export interface KilledSample {
  readonly job: JobName;
  readonly source: Source;
  /** It is killed after the server has got this request, or before it gets it. */
  readonly kill: readonly [moment: "before" | "after", request: RegExp, nth?: number];
  /** Requests count only after this one. An earlier update may only test a permission. */
  readonly since?: RegExp;
  /** Patterns of the files that it leaves behind. */
  readonly notes: readonly string[];
  /** Only the host that was killed has the notes. */
  readonly sameHost?: true;
  /** Its server has a new port, so only the times of its messages show the site. A clock that is set back spoils those. */
  readonly hasRealClock?: true;
  readonly adapt?: (command: string) => string;
}

const blocks = /^\$JS\.API\.STREAM\.UPDATE\.ORDERS .*_RELIGHT\.BLOCKED/s;
const deletes = /^\$JS\.API\.STREAM\.DELETE\.ORDERS /;
const restores = /^\$JS\.API\.STREAM\.RESTORE\.[A-Z]+ /;
const opens = /^\$JS\.API\.STREAM\.UPDATE\.ORDERS (?!.*_RELIGHT\.)/s;

const state = "hosts/first/.local/state/relight";
const bringBack = ["**/*.bring-back.txt", `${state}/owed/*.bring-back.txt`];
const mergeNote = "repository/reports/*-merge";
const underWay = "repository/reports/*-restore-under-way";
const oneByOne = (command: string): string => `${command} --parallel 1`;

const ofRelease = (release: string): Readonly<Record<string, KilledSample>> => ({
  [`${release}-restore`]: {
    job: "restore",
    source: "repository",
    kill: ["before", restores, 3],
    notes: ["repository/restores/*-running", underWay],
    // The server is empty and has a new port for each run, so from 1.1.0 on only a name keeps it the same site.
    adapt: (command) => oneByOne(release === "1.0.0" ? command : `${command} --to-site n1`),
  },
  [`${release}-undo`]: {
    job: "undo",
    source: "repository",
    kill: ["before", opens],
    since: deletes,
    notes: [mergeNote, underWay],
  },
  [`${release}-append`]: {
    job: "append",
    source: "repository",
    kill: ["after", /^ORDERS\./, 3],
    notes: [underWay],
    hasRealClock: true,
  },
  [`${release}-replace`]: {
    job: "replace",
    source: "directory",
    kill: ["after", deletes],
    notes: bringBack,
    sameHost: true,
  },
});

export const killedSamples: Readonly<Record<string, KilledSample>> = {
  "replace-from-directory": {
    job: "replace",
    source: "directory",
    kill: ["after", deletes],
    notes: bringBack,
    sameHost: true,
  },
  "replace-from-repository": {
    job: "replace",
    source: "repository",
    kill: ["after", deletes],
    notes: [...bringBack, underWay],
    adapt: (command) => `${command} --safety-dir {stage}/safety`,
    sameHost: true,
  },
  "restore-with-journal": {
    job: "restore",
    source: "repository",
    kill: ["before", restores, 3],
    notes: [`${state}/restores/*.jsonl`],
    sameHost: true,
    adapt: oneByOne,
  },
  "undo-blocked": { job: "undo", source: "repository", kill: ["after", blocks], notes: [underWay] },
  "undo-deleted": { job: "undo", source: "repository", kill: ["after", deletes], notes: [mergeNote, underWay] },
  "merge-deleted": { job: "merge", source: "repository", kill: ["after", deletes], notes: [mergeNote] },
  "merge-not-open": { job: "merge", source: "repository", kill: ["before", opens], since: deletes, notes: [mergeNote] },
  "merge-from-directory-deleted": {
    job: "merge",
    source: "directory",
    kill: ["after", deletes],
    notes: bringBack,
    sameHost: true,
  },
  "merge-from-directory-not-open": {
    job: "merge",
    source: "directory",
    kill: ["before", opens],
    since: deletes,
    notes: bringBack,
    sameHost: true,
  },
  "mirror-deleted": { job: "mirror", source: "repository", kill: ["after", deletes], notes: [mergeNote] },
  site: {
    job: "site",
    source: "repository",
    kill: ["before", restores, 3],
    notes: ["repository/reports/*-site-restore"],
    // A user that a host issues by a clock in the past has expired.
    adapt: (command) => oneByOne(command.replace(/--signing-keys \S+/, "--credentials-command cat<{stage}/$$1.creds")),
  },
  shard: {
    job: "shard",
    source: "repository",
    kill: ["before", restores, 2],
    notes: ["repository/restores/*-plan", "repository/restores/*-running"],
    // The finished stream must be one in files, or it would not be in the sample.
    adapt: (command) => oneByOne(`${command} --first JOBS`),
  },
  ...ofRelease("1.0.0"),
  ...ofRelease("1.1.0"),
  ...ofRelease("1.2.0"),
  ...ofRelease("1.3.0"),
  ...ofRelease("1.4.0"),
  "recovery-with-ledger": {
    job: "recovery",
    source: "directory",
    kill: ["after", deletes],
    notes: [`${state}/clusters/stage.json`],
    sameHost: true,
  },
  "recovery-with-report": {
    job: "recovery",
    source: "repository",
    kill: ["after", deletes],
    notes: ["repository/reports/*-cluster-recovery"],
  },
};

export const killedSampleFile = (name: string): string => releasedSample(`killed/${name}.json.gz`);
