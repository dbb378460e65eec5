import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { keyFileLimits } from "../../formats/edit/obfuscator.ts";
import type { SubjectRule } from "../../formats/subjects/subject-map.ts";
import type { EditPlan } from "./edit-plan.ts";

/** Notes about an edited backup. `unnoted`: how many replaced values are not in the key file. Pure. */
export function editNotes(plan: EditPlan, report: EditReport, unnoted = 0): readonly string[] {
  const { config } = plan;
  const notes = [...plan.notes];
  for (const { name, reason } of report.droppedConsumers) notes.push(`consumer "${name}" is left out: ${reason}`);
  if (report.droppedPending > 0) {
    notes.push(`${report.droppedPending} unacknowledged messages were dropped; consumers no longer wait for them`);
  }
  if (report.markersDropped > 0) {
    notes.push(
      `${report.markersDropped} delete markers of keys were dropped: older values of those keys may be visible again`,
    );
  }
  if (unnoted > 0) {
    notes.push(
      `the key file has only the first ${keyFileLimits.values} names and header values; others were replaced too, but cannot be looked up`,
    );
  }
  if (report.messages === 0 && report.sourceMessages > 0)
    notes.push("no messages are left: this is the backup of an empty stream");
  const over = (limit: unknown, have: number): boolean => Number(limit ?? 0) > 0 && have > Number(limit);
  if (over(config.max_msgs, report.messages)) {
    notes.push(`max_msgs is ${config.max_msgs}: a restore discards the oldest of the ${report.messages} messages`);
  }
  if (over(config.max_bytes, report.bytes)) {
    notes.push(`max_bytes is ${config.max_bytes}: a restore discards the oldest messages to stay below it`);
  }
  const rules = plan.spec.subjectRules ?? [];
  if (rules.some(mayMerge) && Number(config.max_msgs_per_subject ?? 0) > 0) {
    notes.push(
      `max_msgs_per_subject is ${config.max_msgs_per_subject}: if several subjects became one, a restore keeps only that many of its messages`,
    );
  }
  const perSubject = plan.spec.newest?.count;
  if (perSubject !== undefined && over(config.max_msgs_per_subject, perSubject)) {
    notes.push(
      `max_msgs_per_subject is ${config.max_msgs_per_subject}: a restore keeps only that many messages of each subject`,
    );
  }
  return notes;
}

/** Whether a rule can map two subjects to the same one, because it drops the value of a wildcard. */
function mayMerge({ from, to }: SubjectRule): boolean {
  const wildcards = from.split(".").filter((token) => token === "*" || token === ">").length;
  const used = new Set(to.match(/\$\d+|\{\{[^}]*\}\}|(?:^|\.)>$/g) ?? []);
  return used.size < wildcards;
}
