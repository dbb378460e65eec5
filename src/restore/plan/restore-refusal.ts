import { RelightError } from "../../errors.ts";
import type { PreparedRestore } from "./prepare-restore.ts";

/** The error for a plan that refuses the restore. */
export function refusal({ plan }: PreparedRestore): RelightError {
  const reasons = plan.refusals.map((reason) => reason.text);
  const exists = plan.refusals.find((reason) => reason.code === "exists");
  if (exists) {
    // The error code is about the existing stream: that must be settled first.
    const others = reasons.filter((text) => text !== exists.text);
    return new RelightError("STREAM_EXISTS", [exists.text, ...others].join("; and "), {
      context: { stream: plan.stream, refusals: plan.refusals },
      hint: exists.cure,
    });
  }
  return new RelightError("RESTORE_REFUSED", `"${plan.stream}" is not restored: ${reasons.join("; ")}`, {
    context: { stream: plan.stream, refusals: plan.refusals },
    hint: plan.refusals.map((reason) => reason.cure).join(" "),
  });
}
