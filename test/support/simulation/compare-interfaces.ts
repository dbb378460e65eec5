// Invariant 4: for one accident, every interface plans to restore the same backup. Plans change nothing, so all the
// interfaces can be asked before one of them runs.
import { expiresQuickly, isCopy, isQueue } from "./history.ts";
import type { Installation } from "./installation.ts";
import { type Choice, judgeChoices, judgeLastBackup } from "./oracle/choices.ts";
import { idsOf, type StreamLedger } from "./oracle/stream-ledger.ts";
import { announcementsOf } from "./read-output.ts";

interface Accident {
  readonly account: string;
  readonly stream: string;
  readonly kind: string;
  readonly backup: string;
  readonly lowered?: readonly string[];
}

/** An entry of the list that `relight undo` prints, with the flags that lead to its account. */
export interface ListedAccident extends Accident {
  readonly context: readonly string[];
}

/** The flags of each account. A single account needs none. */
export const contextFlags = ({ parts: { relight } }: Installation, places = relight.places): string[][] =>
  places.map((place) => (relight.places.length > 1 ? ["--context", relight.contextOf(place)] : []));

export async function listAccidents(installation: Installation): Promise<ListedAccident[]> {
  const listed: ListedAccident[] = [];
  for (const context of contextFlags(installation)) {
    const { summary } = await installation.parts.relight.run<{ accidents: readonly Accident[] }>(["undo", ...context]);
    listed.push(...(summary.accidents ?? []).map((accident) => ({ ...accident, context })));
  }
  return listed;
}

/** Compares the plans. Returns, by stream key, how many messages they agree to restore. */
export async function comparePlans(installation: Installation): Promise<Map<string, number>> {
  const agreed = new Map<string, number>();
  const accidents = await findSoleAccidents(installation);
  if (accidents.size === 0) return agreed;
  const merges = await planMerges(installation, accidents);
  const clusterRestores = await planCluster(installation);
  for (const [key, accident] of accidents) {
    const undo = await planUndo(installation, key, accident);
    // A documented limit: `cluster plan` dates the backup before a restart by the stream's last change.
    const isDatedAlike = !installation.has("memory-restart", key);
    const choices = {
      undo,
      "a merge": merges.get(key),
      "cluster plan": isDatedAlike ? clusterRestores.get(key) : undefined,
      "the web UI": await planOnWeb(installation, accident),
    };
    installation.report(judgeChoices(choices), key);
    await checkLastBackup(installation, key, accident);
    if (undo.returning !== undefined) agreed.set(key, undo.returning);
  }
  await installation.observeCommand();
  return agreed;
}

/**
 * By stream key. Left out are the streams for which the interfaces have different jobs: an undo takes back one loss and
 * a merge all of them, only an undo raises a lowered limit, and only a merge restores a copy together with its origin.
 */
async function findSoleAccidents(installation: Installation): Promise<Map<string, ListedAccident>> {
  const listed = await listAccidents(installation);
  const sole = new Map<string, ListedAccident>();
  for (const [key, { spec }] of installation.ledgers) {
    const [accident, ...others] = listed.filter(({ account, stream }) => installation.keyOf(account, stream) === key);
    if (!accident || others.length > 0 || accident.lowered || isCopy(spec) || expiresQuickly(spec)) continue;
    // Beside another loss, the purge of a queue may be missing from the list.
    const hidesPurge = isQueue(spec) && installation.has(accident.kind === "purged" ? "second-purge" : "purge", key);
    // A merge of `latest` also returns what a replacement has discarded since that backup.
    if (!hidesPurge && !installation.ledgers.get(key)?.isReplacedSinceBackup) sole.set(key, accident);
  }
  return sole;
}

async function planUndo(installation: Installation, key: string, accident: ListedAccident): Promise<Choice> {
  const { account, stream, context } = accident;
  const command = ["undo", `${account}/${stream}`, ...context, "--dry-run"];
  const ran = await installation.parts.relight.run<{ accidents: readonly Accident[] }>(command);
  return {
    backup: ran.summary.accidents?.[0]?.backup,
    returning: announcementsOf(ran, installation).get(key)?.returning,
  };
}

/** The plan of a merge does not name its backups. A stream leaves `accidents` if the merge also reads its mirror's backup. */
async function planMerges(
  installation: Installation,
  accidents: Map<string, ListedAccident>,
): Promise<Map<string, Choice>> {
  type Plan = { readonly target?: { account: string }; readonly merge?: { fromCopies: readonly unknown[] } };
  const choices = new Map<string, Choice>();
  for (const context of new Set(Array.from(accidents.values(), ({ context }) => context))) {
    const command = ["restore", "latest", "--if-exists", "merge", ...context, "--dry-run"];
    const ran = await installation.parts.relight.run<{ streams: { stream: string; plan?: Plan }[] }>(command);
    for (const { stream, plan } of ran.summary.streams ?? [])
      if (plan?.merge?.fromCopies.length)
        accidents.delete(installation.keyOf(plan.target?.account ?? "", stream) ?? "");
    for (const [key, { returning }] of announcementsOf(ran, installation)) choices.set(key, { returning });
  }
  return choices;
}

async function planCluster(installation: Installation): Promise<Map<string, Choice>> {
  const { relight, setup } = installation.parts;
  if (setup.topology !== "cluster" || !installation.has("lose-disk")) return new Map();
  interface Step {
    readonly kind: string;
    readonly target: Pick<Accident, "account" | "stream">;
    readonly arguments: { readonly takenAt: string };
  }
  const command = ["cluster", "plan", "--if-exists", "merge", "--system-context", relight.contextOf("system")];
  const { steps = [] } = (await relight.run<{ steps: readonly Step[] }>(command)).summary;
  return new Map(
    steps
      .filter(({ kind }) => kind === "restore")
      .map(({ target, arguments: { takenAt } }) => [
        installation.keyOf(target.account, target.stream) ?? "",
        { backup: takenAt },
      ]),
  );
}

async function planOnWeb(installation: Installation, { account, stream }: Accident): Promise<Choice | undefined> {
  const { agent } = installation.parts;
  const plan = agent?.isRunning ? await agent.planUndo({ account, stream }) : undefined;
  if (!plan) return undefined;
  const [, day, time] = /(?:backup at|before the loss:) (\S+) (\S+) UTC/.exec(plan.found?.[0] ?? "") ?? [];
  const [, count] = /([\d,]+) messages? will be restored/.exec(plan.steps.join("\n")) ?? [];
  return {
    backup: day && `${day}T${time}`,
    returning: count === undefined ? undefined : Number(count.replaceAll(",", "")),
  };
}

async function checkLastBackup(installation: Installation, key: string, accident: Accident): Promise<void> {
  const { spec } = installation.ledgers.get(key) as StreamLedger;
  // A damaged backup is passed over, and an empty queue looks the same before and after its loss.
  if (installation.has("lost-packs") || isQueue(spec)) return;
  type Listing = { readonly snapshots: readonly { id: string; finished: string; streams: number }[] };
  const command = ["snapshots", `${accident.account}/${accident.stream}`];
  const { snapshots = [] } = (await installation.parts.relight.run<Listing>(command, { isQuiet: true })).summary;
  const runs = snapshots
    .filter(({ streams }) => streams > 0)
    .map(({ id, finished }) => {
      const view = installation.backups.find(({ snapshot }) => snapshot === id)?.world.get(key);
      return { id, finished, content: view && JSON.stringify([view.created, view.lastSequence, idsOf(view)]) };
    });
  installation.report(judgeLastBackup(accident.backup, runs), key);
}
