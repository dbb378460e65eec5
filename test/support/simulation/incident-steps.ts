import { backUp } from "./backup-steps.ts";
import { playAccident, playApplicationStep } from "./event-steps.ts";
import type { RepeatedAccident, StreamView } from "./history.ts";
import type { Installation } from "./installation.ts";
import { change, checkConsumers } from "./operator-steps.ts";
import { type Finding, listIds } from "./oracle/stream-ledger.ts";

interface LossReport {
  readonly only_in_backup: readonly { readonly reason: string; readonly names?: string[]; readonly backup?: string }[];
  readonly in_no_backup: readonly { readonly until: string }[];
}

/** Lets an accident happen twice, with a backup in between. Then it recovers, and checks both ends of the incident. */
export async function repeatAccident(installation: Installation, step: RepeatedAccident): Promise<void> {
  const { stream, accident, middle, via } = step;
  const { relight, agent } = installation.parts;
  const ledger = installation.ledgers.get(stream);
  const before = ledger?.view;
  // An earlier loss may belong to the same incident.
  if (!ledger || !before?.messages.length || installation.isDisturbed) return;
  const publish = (): Promise<void> => playApplicationStep(installation, { do: "publish", stream, count: 4 });
  await backUp(installation);
  if (installation.isDisturbed || installation.isOver) return;
  installation.note("repeated-accident", stream);

  await playAccident(installation, { do: accident, stream });
  const afterFirst = new Date(relight.now()).toISOString();
  if (middle === "at-once") await backUp(installation);
  await installation.startApplication();
  await publish();
  if (middle === "after-writes") await backUp(installation);
  // A purge leaves no evidence in a bucket whose keys were all written again.
  const isFirstReported = installation.isDisturbed;
  // By the servers' clock, which skips no days.
  const beforeLast = new Date().toISOString();
  await playAccident(installation, { do: accident, stream });
  await installation.startApplication();
  if (step.isWrittenAgain) await publish();
  await backUp(installation);
  if (installation.isOver) return;

  const { name, place, kind } = ledger.spec;
  const command = via === "undo" ? ["undo", name] : ["restore", "latest", name, "--if-exists", "merge"];
  const ran = await change(installation, [...command, "--context", relight.contextOf(place)]);
  await checkConsumers(installation);
  const report = (ran.summary as { loss_report?: LossReport }).loss_report;
  if (!report || ran.summary.error || installation.has("lost-packs")) return;
  if (kind === "kv" && isFirstReported)
    installation.report(judgeBaseline(report, before, ledger.view, afterFirst), stream);
  // An agent may have backed up the writes in between, and a mirror returns them.
  const hasMirror = installation.parts.setup.streams.some((spec) => spec.kind === "mirror" && spec.origin === name);
  if (middle === "at-once" && !agent && !hasMirror) installation.report(judgeEnd(report, beforeLast), stream);
}

/** Each key has its value from before the incident again, or the report names it with a backup that has that value. */
function judgeBaseline(
  { only_in_backup }: LossReport,
  before: StreamView,
  after: StreamView | undefined,
  afterFirst: string,
): Finding[] {
  const named = only_in_backup.flatMap(({ reason, names = [], backup = "" }) =>
    reason === "rewritten" && backup <= afterFirst ? names : [],
  );
  const lastIds = ({ messages }: StreamView) => new Map(messages.map(({ subject, id }) => [subject, id]));
  const current = after ? lastIds(after) : new Map();
  const unreported = [...lastIds(before)].flatMap(([subject, id]) =>
    current.get(subject) === id || named.some((key) => subject.endsWith(`.${key}`)) ? [] : id,
  );
  const text = `values from before the incident are neither restored nor reported: ${listIds(unreported)}`;
  return unreported.length > 0 ? [{ invariant: 4, code: "wrong-baseline", text }] : [];
}

function judgeEnd({ in_no_backup }: LossReport, beforeLast: string): Finding[] {
  if (in_no_backup.some(({ until }) => until >= beforeLast)) return [];
  const text = `messages were lost after ${beforeLast}, but the report lists ${JSON.stringify(in_no_backup)}`;
  return [{ invariant: 4, code: "unrecoverable-ends-early", text }];
}
