import { decisionTable } from "../../../test/support/decision-table.ts";
import type { LiveStream } from "../../maintenance/verify/compare-live.ts";
import type { Verification } from "../output/verify-report.ts";
import { exitCodeOfVerify } from "./repository-verify.ts";

interface Findings {
  readonly live?: readonly LiveStream["verdict"][];
  readonly damages?: readonly object[];
  readonly unavailable?: readonly object[];
  /** For each late shard, whether it is overdue. */
  readonly late?: readonly boolean[];
}

const exitCodeFor = ({ live, damages = [], unavailable, late = [] }: Findings): number =>
  exitCodeOfVerify({
    verified: { damages, unavailable },
    late: late.map((isOverdue) => ({ isOverdue })),
    live: live && { streams: live.map((verdict) => ({ verdict })) },
  } as unknown as Verification);

decisionTable("the exit code of verify", exitCodeFor, {
  "is 0 without findings": [{}, 0],
  "is 0 with matching and new streams, and a shard that is not overdue": [{ live: ["ok", "new"], late: [false] }, 0],
  "is 3 if a stream could not be compared": [{ live: ["ok", "unproven"] }, 3],
  "is 3 if a shard is overdue": [{ late: [false, true] }, 3],
  "is 14 if an object is inaccessible": [{ unavailable: [{}], live: ["unproven"] }, 14],
  "is 16 if a stream has diverged": [{ live: ["unproven", "diverged"], unavailable: [{}] }, 16],
  "is 13 if a stream differs from its backup": [{ live: ["diverged", "damaged"] }, 13],
  "is 13 if the repository is damaged": [{ damages: [{}], live: ["ok"] }, 13],
});
