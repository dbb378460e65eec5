import { readFile } from "node:fs/promises";
import type { ClusterPlan } from "../cluster/plan/cluster-plan.ts";
import { RelightError } from "../errors.ts";
import { savedText } from "../formats/json/read-edited-json.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import { fileSystemFailure } from "../system/files/file-system-error.ts";

/** Reads a plan that `cluster plan --json` printed. Throws USAGE for anything else, and FILE_SYSTEM. */
export async function readPlanFile(path: string): Promise<ClusterPlan> {
  const bytes = await readFile(path).catch(fileSystemFailure(`cannot read ${path}`));
  const text = savedText(bytes, { name: path, code: "USAGE" });
  const plan = jsonIn<Partial<ClusterPlan> | null>(text);
  const isPlan =
    plan?.format === "relight-cluster-plan" &&
    plan.formatVersion === 1 &&
    Array.isArray(plan.steps) &&
    plan.steps.every((step) => typeof step?.id === "string");
  if (!isPlan) {
    throw new RelightError("USAGE", `${path} is not a plan that this release can read`, {
      hint: "Make one: relight cluster plan --json > plan.json",
    });
  }
  return plan as ClusterPlan;
}
