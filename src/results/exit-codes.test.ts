import { decisionTable } from "../../test/support/decision-table.ts";
import { RelightError } from "../errors.ts";
import type { Unexpected } from "../repository/snapshots/snapshot.ts";
import type { RestoredSite } from "../restore/site/restored-site.ts";
import { exitCodeOfRun } from "./exit-code-of.ts";
import { exitCodeOfSite } from "./site-restore-json.ts";

const error = new RelightError("AUTH_FAILED", "refused");
const stored = { status: "stored" } as const;
const failed = { status: "failed", error } as const;
const found = (...codes: Unexpected["code"][]) => ({ unexpected: codes.map((code) => ({ code }) as Unexpected) });

decisionTable(
  "the exit code of a backup",
  (run: Partial<Parameters<typeof exitCodeOfRun>[0]>) =>
    exitCodeOfRun({ results: [stored], failedAccounts: [], unexpected: [], ...run }),
  {
    "is 0 if every stream was stored": [{}, 0],
    "is 0 after a restart or an earlier failure": [found("restarted", "failed"), 0],
    "is 3 if a stream failed, even beside a loss": [{ results: [stored, failed], hasLoss: true }, 3],
    "is 3 if an account failed": [{ failedAccounts: [{ account: "APP", error }] }, 3],
    "is 3 if a stream is incomplete": [found("restarted", "incomplete"), 3],
    "is 3 if consumers are missing": [found("consumers-missing"), 3],
    "is that of the error if everything failed": [{ results: [failed], failedAccounts: [{ account: "A", error }] }, 14],
    "is 3 if only the JWTs of a site were stored": [{ results: [failed], isSite: true }, 3],
    "is 16 with a new loss": [found("incomplete", "vanished"), 16],
    "is 16 with an earlier loss": [{ hasLoss: true }, 16],
    "is 130 after a cancellation": [
      { results: [stored, failed, { status: "failed", error: new RelightError("CANCELLED", "cancelled") }] },
      130,
    ],
  },
);

type Site = { readonly [Key in keyof RestoredSite]?: unknown } & { readonly whatFits?: boolean };

const plan = { fits: true, accounts: [{ action: "push" }], streams: [{ action: "create" }] };
const refusal = [{ action: "refuse" }];
const dryRun = { isCarriedOut: false, comparison: undefined };

function exitCodeAfter({ whatFits = false, ...changes }: Site): number {
  const site = { plan, isCarriedOut: true, failedAccounts: [], results: [{}], remainders: [] };
  return exitCodeOfSite({ ...site, comparison: { differences: [] }, ...changes } as RestoredSite, whatFits);
}

decisionTable("the exit code of the restore of a site", exitCodeAfter, {
  "is 0 if everything is restored and matches": [{}, 0],
  "is 0 if only deleted streams were left out": [{ remainders: [{ code: "gone" }] }, 0],
  "is 3 if a lost stream was left out": [{ remainders: [{ code: "gone" }, { code: "lost" }] }, 3],
  "is 3 if the comparison found a difference": [{ comparison: { differences: [{}] } }, 3],
  "is 3 if a stream has faults": [{ results: [{}, { hasFaults: true }] }, 3],
  "is 3 if a stream failed": [{ results: [{}, { error }] }, 3],
  "is 3 if an account failed": [{ failedAccounts: [{ error }] }, 3],
  "is that of the error if everything failed": [{ failedAccounts: [{ error }], results: [{ error }] }, 14],
  "is 130 if nothing was compared": [{ comparison: undefined }, 130],
  "is 1 if the site is too small": [{ ...dryRun, plan: { ...plan, fits: false } }, 1],
  "is 0 if the operator accepted a site that is too small": [{ plan: { ...plan, fits: false }, whatFits: true }, 0],
  "is 0 after a dry run without refusals": [dryRun, 0],
  "is 3 after a dry run that refuses a stream": [{ ...dryRun, plan: { ...plan, streams: refusal } }, 3],
  "is 3 after a dry run that refuses an account": [{ ...dryRun, plan: { ...plan, accounts: refusal } }, 3],
});
