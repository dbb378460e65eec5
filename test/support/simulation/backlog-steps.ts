import { readStatus } from "./backup-steps.ts";
import { expiresQuickly } from "./history.ts";
import type { Installation } from "./installation.ts";
import { change, checkConsumers } from "./operator-steps.ts";
import { isCritical } from "./oracle/alarms.ts";
import { isBacklogWarning, readWarning } from "./oracle/backlog-warnings.ts";
import { listIds } from "./oracle/stream-ledger.ts";
import { printedCommands } from "./read-output.ts";
import type { Ran } from "./relight.ts";

/** An append cannot repair a copy that has skipped the messages of a recreated origin, and exits with code 3 for it. */
function reportsOnlyDownstreamStreams({ code, summary }: Ran): boolean {
  const { streams = [] } = summary as { streams?: { status: string; faults?: { text: string }[] }[] };
  const faults = streams.flatMap(({ status, faults = [] }) => (status === "restored" ? faults : [{ text: status }]));
  return code === 3 && faults.length > 0 && faults.every(({ text }) => text.startsWith("downstream stream"));
}

/** Runs the command of each warning about an expired backlog, and raises the limit if its plan says so. */
export async function deliverMissed(installation: Installation): Promise<void> {
  const { alarms } = await readStatus(installation);
  // The operator turns to a warning once nothing worse is open.
  if (installation.isDisturbed || alarms.some(isCritical) || installation.has("lost-packs")) return;
  const warnings = alarms.filter(isBacklogWarning);
  for (const warning of warnings) {
    const key = installation.keyOf(warning.account, warning.stream);
    const ledger = installation.ledgers.get(key ?? "");
    const { consumer } = readWarning(warning);
    const [command = []] = printedCommands(warning.cure);
    if (!ledger?.view?.consumers[consumer]) continue;
    const owed = ledger.backlogs.owed.get(consumer) ?? [];
    let ran = await change(installation, command);
    if (JSON.stringify(ran.summary).includes("must be raised first")) {
      await installation.parts.application.removeLimit(ledger.spec);
      installation.note("lifted-limit", key);
      await installation.observe();
      ran = await change(installation, command);
    }
    // The warning holds no backup, and the command says what retention has removed.
    const mayBeForgotten = installation.has("forgotten") || installation.parts.agent !== undefined;
    if (mayBeForgotten && JSON.stringify(ran.lines).includes("no backup contains")) continue;
    const backlog = ledger.view?.consumers[consumer]?.backlog ?? [];
    const lacking = expiresQuickly(ledger.spec) ? [] : owed.filter((id) => !backlog.includes(id));
    const isDelivered = ran.code === 0 || (installation.has("accident") && reportsOnlyDownstreamStreams(ran));
    if (!isDelivered || (lacking.length > 0 && !mayBeForgotten)) {
      const text = `after ${ran.brief}, ${consumer} lacks ${listIds(lacking)} missed messages`;
      installation.report([{ invariant: 3, code: "not-restored", text }], key);
    }
    // A backup during the command can find more missed messages, and an earlier history needs a second run.
    const mayReturn = installation.has("accident") || installation.parts.agent || expiresQuickly(ledger.spec);
    const open = (await readStatus(installation)).alarms.find(({ id }) => id === warning.id);
    if (open && !mayReturn && readWarning(open).count >= readWarning(warning).count)
      installation.report([{ invariant: 3, code: "alarm-stays", text: `${ran.brief} left: ${open.text}` }], key);
  }
  await checkConsumers(installation);
}
