import { ExitCode } from "../../../../src/errors.ts";
import { jsRequest } from "../../js-request.ts";
import type { PageClient } from "../../page-client.ts";
import { inTemporaryDirectory } from "../../temporary-directory.ts";
import { causeAccident, type Damage } from "./cause-accident.ts";
import { type Cell, type CellResult, interfaceKinds } from "./cell.ts";
import type { Tenant } from "./installation.ts";
import { compareDecoy, type DecoyState, judgeCopy, judgeTarget, readDecoy, subtract } from "./judge-cell.ts";
import { needsClusterRecovery, recoverByCommand } from "./recover-by-command.ts";
import { backUpInWebUi, recoverInWebUi } from "./recover-in-web-ui.ts";
import { type Copy, readPayloads, Scene } from "./scene.ts";
import { openWebUi, setUpRelight } from "./set-up-relight.ts";
import { startInstallation } from "./start-installation.ts";
import { Terminal } from "./terminal.ts";

/** Cells of one version and installation share their servers, but a lost disk would damage the other cells. */
export function groupCells(cells: readonly Cell[]): Cell[][] {
  const groups = Map.groupBy(cells, ({ version, installation, accident, via }) =>
    [version, installation, accident === "disk" ? via : "shared"].join(),
  );
  return [...groups.values()];
}

/** Plays one group of `groupCells`. If the installation cannot be set up, every cell fails. */
export async function playCells(cells: readonly Cell[]): Promise<CellResult[]> {
  try {
    return await inTemporaryDirectory((home) => playInHome(cells, home));
  } catch (error) {
    return cells.map((cell) => ({ cell, faults: [`set-up: ${messageOf(error)}`], transcript: [] }));
  }
}

async function playInHome(cells: readonly Cell[], home: string): Promise<CellResult[]> {
  const [{ version, installation: kind }] = cells as [Cell];
  await using resources = new AsyncDisposableStack();
  const host = { version, home, resources };
  const installation = await startInstallation(kind, host);
  const scenes = cells.map((cell) => new Scene(cell, installation));
  await Promise.all(scenes.map((scene) => scene.create()));
  const needsWebUi = cells.some(({ via }) => via !== "cli");
  const webAddress = await setUpRelight(host, installation, needsWebUi);
  let page: PageClient | undefined;
  // Recoveries run one after another. Copies take long to reconnect, so the cells wait for them concurrently.
  const results: Promise<CellResult>[] = [];
  // The cells without an agent come first, because an agent changes the commands in their alarms.
  for (const scene of interfaceKinds.flatMap((via) => scenes.filter(({ cell }) => cell.via === via))) {
    if (scene.cell.via !== "cli") page ??= await openWebUi(host, installation, webAddress);
    const terminal = new Terminal(home);
    const recovery = playRecovery(scene, terminal, page);
    const verdict = recovery.then((outcome) => judgeOutcome(scene, outcome)).catch((error) => [messageOf(error)]);
    results.push(
      verdict.then((faults) => ({
        cell: scene.cell,
        faults,
        transcript: terminal.transcript,
        hasManualChecks: terminal.hasManualChecks,
        hasLostMirror: terminal.releasedCopies.size > 0,
      })),
    );
    await Promise.allSettled([recovery]);
  }
  return await Promise.all(results);
}

interface Outcome {
  readonly damage: Damage;
  readonly decoysBefore: ReadonlyMap<Tenant, DecoyState>;
  readonly announcedCopies: ReadonlySet<string>;
  readonly releasedCopies: ReadonlySet<string>;
  /** Why the recovery has failed. Empty if it has reported success. */
  readonly errors: readonly string[];
}

async function playRecovery(scene: Scene, terminal: Terminal, page: PageClient | undefined): Promise<Outcome> {
  const { decoys } = scene.installation;
  const decoysBefore = new Map<Tenant, DecoyState>();
  for (const decoy of decoys) decoysBefore.set(decoy, await readDecoy(decoy, scene.stream));
  // Relight recognizes a lost disk by comparing the cluster with an earlier probe.
  if (needsClusterRecovery(scene)) await terminal.run(["cluster", "status"]);
  // The agent backs up after each restore. Do that now, or the backup could get this cell's late messages.
  if (page) await backUpInWebUi(page, scene);
  const damage = await causeAccident(scene);
  // After a lost disk, an application has filled these again.
  for (const decoy of decoys) if (!decoy.isBackedUp) decoysBefore.set(decoy, await readDecoy(decoy, scene.stream));
  const recover = async (): Promise<void> => {
    // A backup detects the accident. A replacement needs the backup from before it to be the latest one.
    const needsBackup = scene.cell.accident !== "replacement" && !needsClusterRecovery(scene);
    if (needsBackup && page) await backUpInWebUi(page, scene);
    if (needsBackup && !page) await terminal.run(["backup", "--json"], [ExitCode.ok, ExitCode.diverged]);
    await (page ? recoverInWebUi(scene, damage, terminal, page) : recoverByCommand(scene, damage, terminal));
    for (const copy of scene.copies.filter(({ stream }) => terminal.damagedMirrors.has(stream))) {
      await createAgain(copy);
      terminal.releasedCopies.add(copy.stream);
    }
  };
  const errors = await collectFaults("recovery", () => recover().then(() => []));
  return {
    damage,
    decoysBefore,
    announcedCopies: terminal.announcedCopies,
    releasedCopies: terminal.releasedCopies,
    errors,
  };
}

async function createAgain({ tenant: { connection }, stream }: Copy): Promise<void> {
  const { config } = await jsRequest<{ config: object }>(connection, `STREAM.INFO.${stream}`);
  await jsRequest(connection, `STREAM.DELETE.${stream}`);
  await jsRequest(connection, `STREAM.CREATE.${stream}`, config);
}

async function judgeOutcome(scene: Scene, outcome: Outcome): Promise<string[]> {
  const { damage, decoysBefore, errors } = outcome;
  const targetFaults = await collectFaults("target", () => judgeTarget(scene, damage));
  const faults = [...errors, ...targetFaults];
  if (targetFaults.length === 0) faults.push(...(await judgeCopies(scene, outcome)));
  for (const [decoy, before] of decoysBefore) {
    const wasRestored = decoy.isBackedUp && damage.wipedTenants.includes(decoy);
    const compare = async (): Promise<string[]> =>
      compareDecoy(before, await readDecoy(decoy, scene.stream), wasRestored);
    faults.push(...(await collectFaults(`decoy in ${decoy.name}`, compare)));
  }
  return faults;
}

/** Every copy must keep what it had, and get all that the victim stream has now or gets from now on. */
async function judgeCopies(scene: Scene, { damage, announcedCopies, releasedCopies }: Outcome): Promise<string[]> {
  const { victim } = scene.installation;
  // More messages than the stream ever had, so that even a copy that skips sequences gets the last one.
  await scene.publish(victim, "next", 40);
  const stored = await readPayloads(victim, scene.stream);
  const verdicts = scene.copies.map((copy) => {
    const wasRestored = damage.wipedTenants.includes(copy.tenant) || releasedCopies.has(copy.stream);
    const kept = wasRestored ? [] : subtract(damage.copied, stored);
    const allowsDuplicates = announcedCopies.has(copy.stream);
    const expected = { required: [...kept, ...stored], optional: damage.copied, allowsDuplicates };
    return collectFaults(`${copy.tenant.name}/${copy.stream}`, () => judgeCopy(copy, expected));
  });
  return (await Promise.all(verdicts)).flat();
}

/** Labels the faults of a check. An error, such as a missing stream, is a fault too. */
async function collectFaults(label: string, check: () => Promise<string[]>): Promise<string[]> {
  const faults = await check().catch((error: unknown) => [messageOf(error)]);
  return faults.map((fault) => `${label}: ${fault}`);
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
