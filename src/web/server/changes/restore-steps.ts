import { Flag } from "../../../hints/flag.ts";
import { safetyHoldEnd } from "../../../repository/retention/holds.ts";
import { keysPlanLines, keysResultLines } from "../../../restore/merge/report/keys-report.ts";
import { mergePlanLines, mergeResultLines } from "../../../restore/merge/report/merge-report.ts";
import { block, lineText, type PlanLine, selectLines, warning } from "../../../restore/merge/report/plan-lines.ts";
import { entryWord, type KeysPlan } from "../../../restore/plan/keys-plan.ts";
import { renameChange } from "../../../restore/plan/plan-config.ts";
import { tailLines } from "../../../restore/plan/plan-tail.ts";
import type { RestorePlan, StreamRestoreEvent } from "../../../restore/plan/restore-plan.ts";
import type { ExecutedRestore } from "../../../restore/send/execute-restore.ts";
import { countText, shortNameList, timeText } from "../../../text/text.ts";
import type { RestorePlanDocument } from "../api.ts";
import type { RunningJob } from "./jobs.ts";

const linesOf = (text: string): readonly string[] =>
  text.replaceAll(` (use ${Flag.json} for the full list)`, "").trim().split(/\n */);

type PlanDescription = Pick<RestorePlanDocument, "steps" | "warnings" | "revision">;

/** Sets the cautions apart. A continued line is joined, because its details are ambiguous alone. Pure. */
export function splitLines(lines: readonly PlanLine[]): PlanDescription {
  const all = selectLines(lines, "full");
  const texts = (areCautions: boolean): string[] =>
    all.flatMap(({ text, isCaution = false }) => (isCaution === areCautions ? linesOf(text).join(" ") : []));
  return { steps: texts(false), warnings: texts(true) };
}

/** What will happen, a line each. `original`: the stream's name in the backup. Pure. */
export function describePlan(plan: RestorePlan, account: string, original = plan.stream): PlanDescription {
  const unasked = plan.changes.filter((change) => change !== renameChange(original, plan.stream));
  const warnings = [...plan.warnings, ...unasked.map((text) => `Differs from the backup: ${text}.`)];
  const lines = [...planLines({ ...plan, changes: [], warnings: [] }, account), ...warnings.map(warning)];
  return { ...splitLines(lines), ...(plan.keys?.revision && { revision: plan.keys.revision }) };
}

/** The page has the stream's name in its title, so a heading that says no more is left out. */
function planLines(plan: RestorePlan, account: string): readonly PlanLine[] {
  const { stream, merge, keys } = plan;
  if (keys) return keysPlanLines(plan, keys, true).filter((line) => line !== `KV bucket "${stream}":`);
  if (!merge) return [...creationSteps(plan, account), ...tailLines(plan.tail)];
  const [head = "", ...lines] = mergePlanLines(plan, { ...merge, mayAppend: false });
  return head === `Stream "${stream}":` ? lines : [lineText(head).replace(/:$/, "."), ...lines];
}

function creationSteps({ stream, action, config, expected }: RestorePlan, account: string): readonly string[] {
  const { messages, consumers } = expected;
  const replicas = config.num_replicas ?? 1;
  const where = `${stream}${account && ` in account ${account}`}${replicas > 1 ? `, with ${replicas} replicas` : ""}`;
  const also = consumers.length > 0 ? ` and ${countText(consumers.length, "consumer")}` : "";
  return [
    ...(action === "replace" ? [`Take a safety backup of the existing stream ${stream}, then delete the stream`] : []),
    `Create ${where}, and restore ${countText(messages, "message")}${also}`,
    "Verify the restored stream against the backup",
  ];
}

/** Why a plan writes nothing into a bucket that differs from the backup. Undefined if nothing differs. Pure. */
export function keptKeys({
  kind,
  keys,
  newer,
}: KeysPlan): { readonly text: string; readonly hint: string } | undefined {
  const word = entryWord(kind);
  const differ = (count: number): string =>
    `${countText(count, word)} ${count === 1 ? "differs" : "differ"} from the backup`;
  const reasons = Map.groupBy(keys, ({ reason }) => reason ?? "TTL expired");
  const texts = [
    ...(newer > 0 ? [`${differ(newer)}, but a merge restores only missing ${word}s`] : []),
    ...Array.from(
      reasons,
      ([reason, some]) => `${shortNameList(some.map(({ key }) => `"${key}"`))} cannot be reverted: ${reason}`,
    ),
  ];
  if (texts.length === 0) return undefined;
  const hint =
    newer > 0
      ? `To restore old values, select a point in time on the stream's page. Then choose “Revert all ${word}s to this point in time”, or open a single ${word}.`
      : "Select another point in time, or download the value.";
  return { text: texts.join(". "), hint };
}

/** The steps of the job, in the order of {@link showEvent}. Pure. */
export function jobSteps(plan: RestorePlan, account: string): readonly string[] {
  const reading = `Read and verify the backup of ${plan.stream}`;
  if (plan.keys) return [reading, "Take a safety backup of the bucket and write the old values", "Record the result"];
  if (!plan.merge) return [reading, ...creationSteps(plan, account)];
  if (plan.merge.way === "reset") return ["Reset the consumer", "Record the result"];
  if (plan.merge.way === "append") return [reading, "Publish the lost messages", "Record the result"];
  return [
    reading,
    ...(plan.merge.found === "missing" ? [] : ["Block publishers and take a safety backup"]),
    plan.merge.moved?.isAlone ? "Rebuild the stream" : "Restore the messages",
    "Verify the stream and unblock publishers",
  ];
}

const percent = (done: number, total: number): string => `${Math.floor((100 * done) / Math.max(1, total))} %`;

export function showEvent(event: StreamRestoreEvent, job: RunningJob): void {
  const last = job.document.steps.length - 1;
  if (event.kind === "checking") job.step(0, percent(event.bytes, event.totalBytes));
  else if (event.kind === "safety-snapshot" || event.kind === "blocking") job.step(1);
  else if (event.kind === "sending") job.step(last - 1, percent(event.bytes, event.totalBytes));
  else if (event.kind === "finishing") job.step(last - 1, "waiting for the server to load the stream");
  else if (event.kind === "replicating") job.step(last, "waiting for replicas to catch up");
  else if (event.kind === "opened") job.step(last);
  else if (event.kind === "notice") job.show({ text: `${event.stream}: ${event.text}.` });
  else if (event.kind === "put-back" || event.kind === "putting-back") {
    job.show({ text: "The restore failed. Rolling back to the original stream." });
  }
}

const remarkLabel = /^(?:warning|note|wrong|action required):/i;

/** Sentences as one paragraph. Each warning gets a line of its own. Pure. */
export const resultLines = (sentences: readonly string[]): string =>
  sentences.reduce((text, next) => {
    const startsLine = remarkLabel.test(next) || remarkLabel.test(text.split("\n").at(-1) ?? "");
    return text + (startsLine ? "\n" : " ") + next;
  });

/** What a restore did, in some sentences. Pure. */
export function resultText(done: ExecutedRestore): string {
  const { plan, info, outcome, safetySnapshot } = done;
  const expiry = safetySnapshot ? [`The safety backup is kept until ${timeText(safetyHoldEnd(safetySnapshot))}.`] : [];
  if (plan.keys && done.keys)
    return resultLines([...linesOf(block(keysResultLines(plan.keys, done.keys, done))), ...expiry]);
  if (plan.merge) return resultLines([...linesOf(block(mergeResultLines(done, plan.merge))), ...expiry]);
  const { messages } = info.state;
  return resultLines([
    `Restored ${countText(messages, "message")} to ${info.config.name}.`,
    ...(safetySnapshot ? [`Saved the previous state as snapshot ${safetySnapshot}.`] : []),
    ...expiry,
    ...(outcome.faults ?? []).map(({ text, hint }) => `Action required: ${text}. ${hint}`),
    ...outcome.notes.map((note) => `Note: ${note}.`),
  ]);
}
