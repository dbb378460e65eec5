import { applyFlags, shortWait } from "./apply-flags.ts";
import { claimOf, type StreamRecord, shortfall } from "./judge-stream.ts";
import { printedCommands } from "./printed-commands.ts";
import { type Cut, type Disaster, idOf, type Round } from "./round.ts";
import { Teller } from "./tell-round.ts";
import { type CommandResult, TrialCluster } from "./trial-cluster.ts";
import { Witness } from "./witness.ts";
import type { Writers } from "./writers.ts";

export interface Played {
  readonly story: readonly string[];
  /** Broken promises. Empty if the round passed. */
  readonly faults: readonly string[];
  readonly said: readonly CommandResult[];
}

/** How often the operator continues after the planned runs, in total and without progress. */
const maxAttempts = 8;
const fruitless = 2;

/** Plays a round on real servers and checks Relight's promises. A round that cannot be played fails too. */
export async function playRound(round: Round, version: string): Promise<Played> {
  const teller = new Teller(round);
  const faults: string[] = [];
  const said: CommandResult[] = [];
  try {
    await using trial = await TrialCluster.start(round, version);
    const witness = new Witness(round, trial, teller);
    await witness.create();
    for (const disaster of round.disasters) {
      for (const act of disaster.before) await witness.act(act);
      const records = await witness.lose(disaster.losses);
      await using writers = await witness.write(disaster.writers);
      const backups = witness.directories(disaster.backups);
      const operator = new Operator({ disaster, records, trial, teller, backups, writers });
      await operator.recover();
      said.push(...operator.said);
      faults.push(...operator.faults);
      if (faults.length > 0) break;
      await writers.pause();
      await witness.beginAnew();
    }
  } catch (error) {
    faults.push(`The round could not be played: ${(error as Error).stack}`);
  }
  return { story: teller.story, faults, said };
}

interface Scene {
  readonly disaster: Disaster;
  readonly records: readonly StreamRecord[];
  readonly trial: TrialCluster;
  readonly teller: Teller;
  readonly writers: Writers;
  readonly backups: readonly string[];
}

/** Runs the planned commands, then those that Relight asks for. Does not trust Relight's output. */
class Operator {
  readonly faults: string[] = [];
  readonly said: CommandResult[] = [];
  readonly #scene: Scene;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async recover(): Promise<void> {
    for (const run of this.#scene.disaster.runs) {
      const flags = applyFlags(this.#scene.disaster, { ...run, backups: this.#scene.backups });
      const { code } = await this.#apply(this.#scene.teller.run(run), flags, run.cut);
      if (code === 0 && !(await this.#isWhole())) return;
    }
    if (this.said.at(-1)?.code !== 0) await this.#goOn();
    if (this.faults.length === 0) await this.#stayWhole();
  }

  /** A recovered cluster must stay healthy, whatever Relight is asked and whichever server returns. */
  async #stayWhole(): Promise<void> {
    const { afterwards, losses } = this.#scene.disaster;
    if (afterwards === "nothing") return;
    const gone = losses.filter(({ returns }) => !returns);
    if (afterwards === "revival") {
      for (const { server } of gone) {
        if (this.#scene.trial.cluster.node(server).running) continue;
        await this.#scene.trial.cluster.node(server).launch();
        this.#scene.teller.tell(`${server} is started after all`);
      }
    }
    const among = afterwards === "revival" ? losses.filter(({ returns }) => returns) : losses;
    const words = { backups: this.#scene.backups, ...(afterwards === "revival" ? { wait: shortWait } : {}) };
    const flags = applyFlags({ ...this.#scene.disaster, losses: among }, words);
    const { code } = await this.#apply("apply once more", flags);
    if (afterwards === "again" && code !== 0)
      this.faults.push("The same command failed when it ran again on the recovered cluster");
    await this.#isWhole();
    // Follows Relight's instructions to the operator.
    if (afterwards === "revival") {
      for (const { server } of gone) await this.#scene.trial.cluster.node(server).terminate("SIGTERM");
    }
  }

  async #apply(told: string, flags: readonly string[], cut: Cut | null = null): Promise<CommandResult> {
    return await this.#run(told, ["cluster", "apply", ...this.#scene.trial.credentials, ...flags], cut);
  }

  async #run(told: string, args: readonly string[], cut: Cut | null = null): Promise<CommandResult> {
    const began = Date.now();
    const said = await this.#scene.trial.relight(args, cut);
    this.said.push(said);
    const seconds = Math.round((Date.now() - began) / 1000);
    this.#scene.teller.tell(`${told}: exit code ${said.code ?? "none"} after ${seconds} s${summaryOf(said)}`);
    return said;
  }

  /** Does what the last run asks for, until a run ends with exit code 0. */
  async #goOn(): Promise<void> {
    const tried = new Set<string>();
    const { losses, runs } = this.#scene.disaster;
    const release = new Set(runs.at(-1)?.release ?? []);
    const restore = new Set<string>();
    const accept = new Set<string>();
    let same = 0;
    for (let more = 0; more < maxAttempts && same < fruitless; more++) {
      const text = this.said.at(-1)?.text ?? "";
      const before = summaryOf(this.said.at(-1));
      const printed = printedCommands(text).find((words) => !tried.has(words.join(" ")));
      if (printed) {
        tried.add(printed.join(" "));
        await this.#run(`as it says: relight ${printed.join(" ")}`, [...printed, "--yes"]);
      } else {
        if (/a server under each original name/.test(text) && !tried.has("old names")) {
          tried.add("old names");
          await this.#replaceLost();
        }
        const [, needed] = /\bAdd (\d+) (?:new )?servers?\b/.exec(text) ?? [];
        if (needed && !tried.has("add-node")) {
          tried.add("add-node");
          for (let added = 0; added < Number(needed); added++) {
            const { name } = await this.#scene.trial.cluster.add();
            this.#scene.teller.tell(`${name} is added`);
          }
        }
        // The input of an operator who knows only the output, what the backups lack, and which streams were empty.
        for (const record of this.#scene.records) {
          const id = idOf(record.plan);
          const { by, lost, owed } = claimOf(record, losses);
          if ((lost > 0 || owed.messages.size === 0) && text.includes(id)) release.add(id);
          if (by === "a backup" && text.includes(id) && text.includes("--restore")) restore.add(id);
          if (by !== "a backup" && text.includes(`--accept ${id}`)) accept.add(id);
        }
        const words = {
          release: [...release],
          restore: [...restore],
          accept: [...accept],
          backups: this.#scene.backups,
        };
        const replaced = { ...this.#scene.disaster, losses: losses.map((loss) => ({ ...loss, returns: true })) };
        const situation = tried.has("old names") ? replaced : this.#scene.disaster;
        await this.#apply(this.#scene.teller.again(words), applyFlags(situation, words));
      }
      if (this.said.at(-1)?.code === 0) return void (await this.#isWhole());
      same = summaryOf(this.said.at(-1)) === before ? same + 1 : 0;
    }
    const lacks = (await this.#lacks()).flatMap(([{ plan }, lack]) => (lack ? [`${idOf(plan)} ${lack}`] : []));
    for (const line of (this.said.at(-1)?.text ?? "").trimEnd().split("\n")) this.#scene.teller.tell(`| ${line}`);
    this.faults.push(
      `No run ended with exit code 0${lacks.length === 0 ? ", although nothing is missing" : `: ${lacks.join("; ")}`}`,
    );
  }

  /** Adds new machines with the names of the lost ones. From 2.12 on, the meta group may need all of them to elect. */
  async #replaceLost(): Promise<void> {
    const { cluster } = this.#scene.trial;
    for (const { server, returns } of this.#scene.disaster.losses) {
      if (returns) continue;
      await cluster.wipe(server);
      await cluster.node(server).launch();
      this.#scene.teller.tell(`${server} is started with an empty disk`);
    }
  }

  /** Checks whether exit code 0 was right. */
  async #isWhole(): Promise<boolean> {
    for (const [record, lack] of await this.#lacks()) {
      const id = idOf(record.plan);
      if (lack !== undefined) this.faults.push(`Exit code 0, but ${id} ${lack}`);
      const { lost, knowable } = claimOf(record, this.#scene.disaster.losses);
      if (lost > 0 && knowable && !this.said.some(({ text }) => text.includes(id))) {
        this.faults.push(`${lost} messages of ${id} are lost, and Relight never mentioned it`);
      }
    }
    return this.faults.length === 0;
  }

  async #lacks(): Promise<readonly (readonly [StreamRecord, string | undefined])[]> {
    const { records, trial, disaster, writers } = this.#scene;
    await trial.disconnect();
    await writers.pause();
    const lacks = await Promise.all(
      records.map(async (record) => {
        const { account, name } = record.plan;
        const now = await trial.snapshot(account, name).catch((error: Error) => error);
        if (now instanceof Error) return [record, `cannot be read: ${now.message}`] as const;
        const written = writers.acknowledged.get(record.plan);
        return [record, shortfall(claimOf(record, disaster.losses), now, written)] as const;
      }),
    );
    writers.start();
    return lacks;
  }
}

/** The summary line of a run, if there is one. */
function summaryOf(said: CommandResult | undefined): string {
  const line = said?.text.split("\n").findLast((one) => /^(?:ok|INCOMPLETE|FAILED|CANCELLED|relight:)\s/.test(one));
  return line === undefined ? "" : `: ${line}`;
}
