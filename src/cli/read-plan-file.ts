import { RelightError } from "../errors.ts";
import { excessOf } from "../formats/json/parse-json.ts";
import { savedText } from "../formats/json/read-edited-json.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import type { ClusterPlanJson } from "../results/cluster-plan-json.ts";
import { readLimited } from "../system/files/read-limited.ts";

/** Reads a plan that `cluster plan --json` printed. Throws USAGE for anything else, and FILE_SYSTEM. */
export async function readPlanFile(path: string): Promise<ClusterPlanJson> {
  const bytes = await readLimited(path, { kind: "a plan", code: "USAGE" });
  const text = savedText(bytes, { name: path, code: "USAGE" });
  const hint = hintWith`To create a plan, run: ${suggested`relight cluster plan --json`} > plan.json`;
  const excess = excessOf(text, 2_000_000);
  if (excess) throw new RelightError("USAGE", `${path} is not a valid plan file: ${excess}`, { hint });
  const plan = jsonIn<Partial<ClusterPlanJson> | null>(text);
  const isPlan =
    plan?.format === "relight-cluster-plan" &&
    plan.formatVersion === 1 &&
    Array.isArray(plan.steps) &&
    plan.steps.every((step) => typeof step?.id === "string");
  if (!isPlan) {
    throw new RelightError("USAGE", `${path} is not a plan file, or its version is not supported`, { hint });
  }
  return plan as ClusterPlanJson;
}
