import { cp, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { runRelight, summaryOf } from "../relight-process.ts";
import { Dice } from "../trials/dice.ts";
import { Fault } from "./fault.ts";
import { type History, tellStep } from "./history.ts";
import { LossApplication, readServer, removeStream } from "./loss-application.ts";
import { type Absence, judgeLosses, LossLedger, type OpenLoss } from "./loss-ledger.ts";
import type { Accident, LossStep, Recovery } from "./plan-losses.ts";
import type { Stage } from "./stage.ts";

export interface LossProps {
  readonly stage: Stage;
  readonly account: string;
  /** It need not exist. */
  readonly directory: string;
  readonly nc: NatsConnection;
  /** A connection to the server that backups are restored on. */
  readonly target: NatsConnection;
  /** Takes a line for each step. */
  readonly story: string[];
  readonly onJudged: () => void;
}

/** The fields that are read of Relight's JSON. */
interface Summary {
  readonly exit_code: number;
  readonly error?: { readonly code: string; readonly message: string };
  readonly snapshot?: string;
  readonly loss_report?: { readonly only_in_backup: readonly { readonly reason: string }[] };
  readonly unreleased_losses?: readonly { readonly stream: string; readonly backups_before: readonly string[] }[];
  readonly alarms?: readonly { readonly kind: string; readonly stream: string | null }[];
}

/** `runRelight` keeps three processes. A fourth command at a time would start a new one, and that is slow. */
const lanes: Promise<unknown>[] = Array.from({ length: 3 }, () => Promise.resolve());

function inLane<Result>(work: () => Promise<Result>): Promise<Result> {
  const result = (lanes.shift() as Promise<unknown>).then(work);
  lanes.push(result.catch(() => {}));
  return result;
}

/** Plays the losses of a history through the command line, and judges them after each command. Throws `Fault`. */
export class LossPlayer {
  readonly #history: History;
  readonly #props: LossProps;
  readonly #ledger: LossLedger;
  readonly #app: LossApplication;
  readonly #repository: string;
  readonly #named = new Map<string, { readonly number: number; readonly snapshot: string; readonly time: string }>();
  /** What the backups of open losses restore to. Retention empties it. */
  readonly #proven = new Map<string, OpenLoss>();
  /** The backups of the losses that Relight has reported last. */
  #open: readonly string[] = [];
  /** Those that an earlier episode has left open. */
  #inherited: readonly string[] = [];
  /** Of this episode. `unseen`: no backup or restore has followed it, so Relight cannot know of it. */
  #accident: "unseen" | "open" | "over" = "over";
  #removedByLimit: readonly number[] = [];

  constructor(history: History, props: LossProps) {
    this.#history = history;
    this.#props = props;
    this.#ledger = new LossLedger(history.losses.kind);
    const dice = new Dice(`play losses ${history.seed} ${history.number}`);
    this.#app = new LossApplication(props.nc, history.losses, this.#ledger, dice);
    this.#repository = join(props.directory, "repository");
  }

  async play(): Promise<void> {
    const { directory, nc, story } = this.#props;
    const { kind, revisions, episodes } = this.#history.losses;
    story.push(`losses of a new ${kind === "bucket" ? `bucket with a history of ${revisions}` : "stream"}:`);
    await mkdir(directory, { recursive: true });
    await this.#relight(["init", "--no-encryption"]);
    await this.#step({ do: "create" });
    for (const steps of episodes) {
      this.#inherited = this.#open;
      this.#accident = "over";
      for (const step of steps) {
        story.push(`  ${tellStep(step)}`);
        await this.#step(step);
      }
    }
    await removeStream(nc, this.#app.stream);
  }

  async #step(step: LossStep): Promise<void> {
    const app = this.#app;
    switch (step.do) {
      case "create":
        return await this.#change(app.create(this.#history.setting.servers));
      case "write":
        return await this.#change(app.write(step.count));
      case "defaults":
        return await this.#change(app.writeDefaults(step.keys));
      case "delete-one":
        return await this.#change(app.deleteOne());
      case "limit":
        return await this.#limit(step);
      case "accident":
        return await this.#strike(step.what);
      case "backup":
        return await this.#backUp(step.name);
      case "restore-as":
        return await this.#restoreAs(step.from);
      case "release":
        return await this.#release();
      case "retention":
        return await this.#retain();
      default:
        return await this.#recover(step);
    }
  }

  async #change(change: Promise<void>): Promise<void> {
    await change;
    await this.#look("removed");
  }

  async #look(why: Absence): Promise<void> {
    this.#ledger.saw(await readServer(this.#props.nc, this.#app.stream), why);
  }

  async #limit(step: LossStep & { do: "limit" }): Promise<void> {
    const had = this.#ledger.current;
    await this.#change(this.#app.limit(step));
    const left = new Set(this.#ledger.present);
    const removed = had.filter((id) => !left.has(id));
    if (removed.length > 0) this.#removedByLimit = removed;
  }

  async #strike(what: Accident): Promise<void> {
    const { stage, account, nc } = this.#props;
    const app = this.#app;
    if (what === "delete") await removeStream(nc, app.stream);
    else if (what === "disk") await stage.outage(() => rm(stage.directoryOf(account, app.stream), { recursive: true }));
    else await app.purge(what === "purge-group" ? app.part.subject : undefined);
    const had = this.#ledger.present.length;
    const server = await readServer(nc, app.stream);
    // A backup reports a tenth. The margin is for messages that are in no backup, or that a limit explains.
    const isSmall = had - server.messages.length < had / 5;
    this.#ledger.saw(server, isSmall ? "removed" : "lost");
    this.#accident = "unseen";
  }

  async #backUp(name?: string): Promise<void> {
    const summary = await this.#relight(["backup", "--allow-empty", ...this.#connection()], [0, 16]);
    const number = this.#ledger.backedUp();
    // A time has whole milliseconds, and must lie between the backup and the next write.
    await sleep(2);
    if (name) this.#named.set(name, { number, snapshot: summary.snapshot ?? "", time: new Date().toISOString() });
    await sleep(2);
    if (this.#accident === "unseen") this.#accident = "open";
    await this.#judge(summary);
  }

  async #recover({ do: how, part, from, byTime, ofLimit }: Recovery): Promise<void> {
    const { stream } = this.#app;
    const chosen = this.#named.get(from ?? "");
    const source = chosen && byTime ? ["latest", "--at", chosen.time] : [chosen?.snapshot ?? "latest"];
    const command = {
      restore: ["restore", ...source, stream],
      replace: ["restore", ...source, stream, "--if-exists", "replace", "--safety-dir", this.#props.directory],
      merge: ["restore", ...source, stream, "--if-exists", "merge", "--yes"],
      undo: ["undo", stream, "--yes"],
    }[how];
    const cut = part ? [`--${part}`, this.#app.part[part]] : [];
    // An undo may refuse if there is nothing to bring back. It ends with 3 if the stream has filled up.
    const mayRefuse = how === "undo" && !ofLimit && this.#ledger.missing.length === 0;
    const run = () => this.#relight([...command, ...cut, ...this.#connection()], mayRefuse ? [0, 1, 3] : [0, 3]);
    // Open losses are undone first. The summary then names the limit, and the same command for it.
    const namesLimit = (summary: Summary): boolean =>
      summary.loss_report?.only_in_backup.some(({ reason }) => reason === "lowered") === true;
    const before = this.#ledger.present.join();
    for (let runs = 1; namesLimit(await run()) && ofLimit && runs < 5; runs++);
    await this.#look(how === "replace" ? "given-up" : "lost");
    if (chosen) this.#ledger.chose(chosen.number);
    if (ofLimit) this.#ledger.wantedBack(this.#removedByLimit);
    // A merge that changes nothing leaves no record, so the next backup reports the accident.
    const hadNothingToDo = this.#ledger.present.join() === before && this.#ledger.missing.length === 0;
    const isUnrecorded = how === "merge" && this.#accident === "unseen" && hadNothingToDo;
    if (!isUnrecorded) this.#accident = part ? "open" : "over";
    await this.#judge();
  }

  async #restoreAs(from: string): Promise<void> {
    const { stream } = this.#app;
    const snapshot = this.#named.get(from)?.snapshot ?? "";
    await this.#relight(["restore", snapshot, stream, "--as", `${stream}2`, ...this.#connection()]);
    await this.#judge();
    await removeStream(this.#props.nc, `${stream}2`);
  }

  async #release(): Promise<void> {
    if (this.#open.length === 0) return this.#note("no loss is open");
    await this.#relight(["release", this.#app.stream]);
    this.#ledger.released();
    this.#inherited = [];
    this.#accident = "over";
    await this.#judge();
  }

  async #retain(): Promise<void> {
    await this.#relight(["forget", "--keep-last", "1"]);
    // The first prune only marks.
    for (let prune = 0; prune < 2; prune++) await this.#relight(["prune", "--grace", "0"]);
    this.#proven.clear();
    await this.#judge();
    const { alarms = [] } = await this.#relight(["status"], [0, 1]);
    const isShown = alarms.some(({ kind, stream }) => kind === "history" && stream === this.#app.stream);
    if (isShown !== this.#open.length > 0)
      throw new Fault(`status has ${isShown ? "an" : "no"} alarm, unlike snapshots`);
  }

  async #judge(summary?: Summary): Promise<void> {
    if (this.#accident === "unseen") return;
    const { unreleased_losses: losses = [] } = summary ?? (await this.#relight(["snapshots"]));
    this.#open = losses.flatMap(({ stream, backups_before }) => (stream === this.#app.stream ? backups_before : []));
    const { present, missing } = this.#ledger;
    this.#note(`${present.length} present, ${missing.length} missing, open losses: ${this.#open.length}`);
    const open = await Array.fromAsync(this.#open, (backup) => this.#proven.get(backup) ?? this.#prove(backup));
    const mayStayOpen = this.#accident === "over" ? this.#inherited : undefined;
    const faults = judgeLosses({ missing, open, mayStayOpen });
    this.#props.onJudged();
    if (faults.length > 0) throw new Fault(faults.join("\n"));
  }

  /** Restores from a copy of the repository, because a restore leaves a record that later commands would read. */
  async #prove(backup: string): Promise<OpenLoss> {
    const { stage, target, directory } = this.#props;
    const { stream } = this.#app;
    const copy = join(directory, "copy");
    await cp(this.#repository, copy, { recursive: true });
    const restore = ["restore", "latest", stream, "--at", backup, "--replicas", "1", "--lift-max-age"];
    await this.#relight([...restore, ...this.#connection(stage.target.url)], [0], copy);
    const { messages } = await readServer(target, stream);
    await Promise.all([removeStream(target, stream), rm(copy, { recursive: true })]);
    const proven = { backup, restored: new Set(messages.flatMap(({ id }) => id ?? [])) };
    this.#proven.set(backup, proven);
    return proven;
  }

  #connection(url = this.#props.stage.server().url): readonly string[] {
    const { account } = this.#props;
    return ["--server", url, "--user", account, "--password", account, "--timeout", "10s"];
  }

  async #relight(args: readonly string[], exitCodes = [0], repository = this.#repository): Promise<Summary> {
    const run = await inLane(() => runRelight(this.#props.directory, [...args, "-r", repository, "--json"]));
    if (!exitCodes.includes(run.code ?? -1)) {
      const said = `${run.stdout.trim().split("\n").at(-1)} ${run.stderr}`.slice(0, 1_000).trim();
      throw new Fault(`\`relight ${args.join(" ")}\` ended with ${run.code ?? run.signal}: ${said}`);
    }
    if (run.code !== 0 && args[0] !== "status") this.#note(`exit ${run.code}`);
    return summaryOf(run) as unknown as Summary;
  }

  /** Adds to the line of the present step. */
  #note(text: string): void {
    const { story } = this.#props;
    story.push(`${story.pop()} -> ${text}`);
  }
}
