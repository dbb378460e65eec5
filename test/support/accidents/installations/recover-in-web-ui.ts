import assert from "node:assert/strict";
import type {
  AgentDocument,
  ClusterDocument,
  JobDocument,
  OverviewDocument,
  RestorePlanDocument,
  StreamRow,
} from "../../../../src/web/server/api.ts";
import { eventually } from "../../eventually.ts";
import type { PageClient } from "../../page-client.ts";
import type { Damage } from "./cause-accident.ts";
import { needsClusterRecovery, resolveAlarms, type ShownAlarm } from "./recover-by-command.ts";
import { consumerName, overwrittenKey, type Scene } from "./scene.ts";
import { findCommands, type Terminal } from "./terminal.ts";

/** Recovers with the requests that the buttons of the web UI send, or with the commands that it shows next to them. */
export async function recoverInWebUi(
  scene: Scene,
  damage: Damage,
  terminal: Terminal,
  page: PageClient,
): Promise<void> {
  const target = { account: scene.installation.victim.id, stream: scene.stream };
  const pastesCommands = scene.cell.via === "agent";
  const execute = async (path: string, request: object): Promise<void> => {
    terminal.transcript.push(`POST ${path} ${JSON.stringify(request)}`);
    const plan = await page.post<RestorePlanDocument>(path, request);
    await (pastesCommands ? terminal.paste(plan.command) : executePlan(page, terminal, plan));
  };
  const resolveAlarm = async ({ cure, incident, account, stream }: ShownAlarm): Promise<void> => {
    if (pastesCommands) return await terminal.paste(cure);
    await execute("/api/undo/plan", incident ? { incident } : { account, stream });
  };
  switch (scene.cell.accident) {
    case "key":
      return await execute("/api/undo/plan", { ...target, key: overwrittenKey, to: damage.before });
    case "replacement":
      return await execute("/api/restore/plan", { ...target, at: damage.before, as: null, replace: true });
    case "consumer":
      return await execute("/api/undo/plan", { ...target, consumer: consumerName });
    default: {
      if (!needsClusterRecovery(scene)) return await resolveAlarms(scene, () => readAlarms(page), resolveAlarm);
      const plan = await page.get<ClusterDocument>("/api/cluster");
      await (pastesCommands ? terminal.paste(plan.command) : recoverCluster(page, terminal, plan));
    }
  }
}

async function readAlarms(page: PageClient): Promise<readonly ShownAlarm[]> {
  return (await page.get<OverviewDocument>("/api/overview")).alarms;
}

/**
 * Presses "Back up now" until the web UI shows a backup of every tenant from after this call. One press may not be
 * enough after a server's restart, because the agent's connections return one by one.
 */
export async function backUpInWebUi(page: PageClient, { installation }: Scene): Promise<void> {
  const waitUntilIdle = (): Promise<void> =>
    eventually(async () => assert.equal((await page.get<AgentDocument>("/api/agent")).backups?.isRunning, false), 250);
  // A backup that is already running may have read the stream before the accident.
  await waitUntilIdle();
  const firstPress = Date.now();
  const isFresh = ({ safeUntil }: StreamRow): boolean => Date.parse(safeUntil) >= firstPress;
  await eventually(async () => {
    await page.post("/api/backups", {});
    await waitUntilIdle();
    const { streams } = await page.get<OverviewDocument>("/api/overview");
    for (const tenant of [installation.victim, ...installation.decoys].filter(({ isBackedUp }) => isBackedUp)) {
      const rows = streams.filter(({ account }) => account === tenant.id);
      const isCovered = rows.some(isFresh) || rows.every(({ vanishedAt }) => vanishedAt !== null);
      assert.ok(isCovered, `the web UI shows no new backup of ${tenant.name}`);
    }
  }, 1_000);
}

async function executePlan(page: PageClient, terminal: Terminal, document: RestorePlanDocument): Promise<void> {
  const { plan, confirm, command, refusals, warnings } = document;
  terminal.transcript.push(...warnings.map((warning) => `  ${warning}`));
  if (refusals.length > 0) throw new Error(`the web UI refuses: ${JSON.stringify(refusals)}`);
  // The web UI's plan is prose. The command next to it must work too, and announces duplicates as JSON.
  const [args = []] = findCommands(command);
  await terminal.run([...args, "--dry-run", "--json"]);
  await awaitJob(page, terminal, await page.post<JobDocument>("/api/restore", { plan, confirm }));
}

async function recoverCluster(page: PageClient, terminal: Terminal, document: ClusterDocument): Promise<void> {
  const { plan, confirm, command, summary } = document;
  terminal.transcript.push(`GET /api/cluster: ${command}`);
  if (plan === null) throw new Error(`the web UI offers no recovery: ${summary}`);
  const job = await page.post<JobDocument>("/api/recover", { plan, confirm });
  const { text, hint } = await page.ended(job);
  // The web UI cannot accept the loss of a mirror. Its hint refers to the command.
  if (hint.includes("was corrupted by the server")) return await terminal.paste(command);
  const leftCount = Number(/(\d+) items? needs? attention/.exec(text)?.[1]);
  const checkCount = hint.match(/its reported lag is unreliable|may copy all messages a second time/g)?.length;
  terminal.hasManualChecks = leftCount === checkCount;
  if (!terminal.hasManualChecks) await awaitJob(page, terminal, job);
}

async function awaitJob(page: PageClient, terminal: Terminal, job: JobDocument): Promise<void> {
  const { what, state, text, hint } = await page.ended(job);
  terminal.transcript.push(`${what}: ${state}`, `  ${JSON.stringify(text)}`);
  terminal.recordDamagedMirrors(text);
  if (state !== "done") throw new Error(`the job failed: ${text} ${hint}`);
}
