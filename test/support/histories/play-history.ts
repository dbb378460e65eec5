import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader, type LeaderContents } from "../ask-leader.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import type { NatsCli } from "../nats-cli.ts";
import { versionAtLeast } from "../stream-info.ts";
import { TcpProxy } from "../tcp-proxy.ts";
import { Dice } from "../trials/dice.ts";
import { Application, type Read } from "./application.ts";
import { Crowd } from "./crowd.ts";
import { damageStore } from "./damage-store.ts";
import { Fault } from "./fault.ts";
import { type Backup, type History, type Kill, type Route, type Step, tellStep } from "./history.ts";
import { earliestTime, type HistoryFollower } from "./history-follower.ts";
import { HistoryRepository } from "./history-repository.ts";
import { HistoryStore } from "./history-store.ts";
import { type Evidence, judgeBackup, type Seen } from "./judge-backup.ts";
import { patiently } from "./patiently.ts";
import { type Conditions, planConditions, tellConditions } from "./plan-conditions.ts";
import type { Stage } from "./stage.ts";
import type { Written } from "./writer.ts";

export interface Played {
  readonly history: History;
  /** The steps that were played, and what came of them. */
  readonly story: readonly string[];
  /** Empty if the history passed. It ends at its first step with a fault. */
  readonly faults: readonly string[];
  /** After a fault, the last warnings of the servers about this history. */
  readonly warnings?: readonly string[];
  /** The number of backups that were restored and judged. */
  readonly judged: number;
  /** How many of them were not what the stream had, and warned of that. */
  readonly warned: number;
}

export interface Props {
  readonly stage: Stage;
  /** An empty directory. */
  readonly directory: string;
  readonly natsCli: NatsCli | undefined;
  /** A follower runs all the time, and what it has stored is judged in place of most backups. */
  readonly follow?: boolean | undefined;
}

export const accountOf = ({ number }: History): string => `H${number}`;

/** Plays a history, and judges each backup in it. Does not throw. */
export async function playHistory(history: History, props: Props): Promise<Played> {
  const { stage, directory } = props;
  const account = accountOf(history);
  const played = { history, story: [] as string[], judged: 0, warned: 0 };
  try {
    await using nc = await stage.connect(account);
    await using target = await stage.connect(account, stage.target);
    const app = new Application(nc, history);
    const conditions = props.follow ? planConditions(history) : undefined;
    if (conditions) played.story.push(`follow: ${tellConditions(conditions)}`);
    await using place = await HistoryStore.start(join(directory, "repository"), conditions);
    const repository = await HistoryRepository.init({ directory, account, stream: app.stream, store: place.store });
    const crowd = new Crowd(nc, conditions?.crowd ?? 0);
    await new Player(played, props, { app, crowd, target, place, repository, conditions }).play();
    return { ...played, faults: [] };
  } catch (error) {
    const faults = error instanceof Fault ? error.message.split("\n") : [`the step could not be played: ${error}`];
    return { ...played, faults, warnings: await stage.warningsAbout(account) };
  } finally {
    stage.leave();
  }
}

const seen = ({ info, messages }: LeaderContents): Seen => ({ lastSeq: info.state.last_seq, messages });

function blame(what: string): (error: unknown) => never {
  return (error) => {
    throw new Fault(`${what}: ${error instanceof Error ? error.message : error}`, { cause: error });
  };
}

interface Cast {
  readonly app: Application;
  /** A connection to the server that backups are restored on. */
  readonly target: NatsConnection;
  readonly repository: HistoryRepository;
  readonly place: HistoryStore;
  readonly crowd: Crowd;
  /** Set if a follower runs. */
  readonly conditions: Conditions | undefined;
}

/** What is known of a history so far. */
interface Playing {
  readonly history: History;
  readonly story: string[];
  judged: number;
  warned: number;
}

class Player {
  readonly #played: Playing;
  readonly #props: Props;
  readonly #cast: Cast;
  readonly #account: string;
  readonly #dice: Dice;
  readonly #backups: { readonly snapshot: string; readonly evidence: Evidence }[] = [];
  /** A snapshot or a directory. */
  #saved = "";
  /** What the stream had at the last backup, until a step changes it. */
  #lastRead: Read | undefined;
  #follower: HistoryFollower | undefined;

  constructor(played: Playing, props: Props, cast: Cast) {
    this.#played = played;
    this.#props = props;
    this.#cast = cast;
    this.#account = accountOf(played.history);
    this.#dice = new Dice(`play ${played.history.seed} ${played.history.number}`);
  }

  async play(): Promise<void> {
    const { app, crowd, repository, conditions } = this.#cast;
    await app.create();
    await crowd.create();
    {
      const server = this.#props.stage.server();
      const delayMs = (conditions?.linkMs ?? 0) / 2;
      await using link = delayMs > 0 ? await TcpProxy.start({ targetPort: server.port, delayMs }) : undefined;
      await using follower = conditions && (await repository.follow((link ?? server).url, conditions));
      this.#follower = follower;
      await follower?.confirmed().catch(blame("following failed"));
      if (follower && conditions?.crowd) await this.#crowdDuringOutage(follower, conditions);
      await this.#steps(this.#played.history.steps);
    }
    assert.ok(this.#backups.length > 0, "the history has no backup");
    const index = this.#dice.between(0, this.#backups.length - 1);
    this.#played.story.push("verify");
    const damages = await repository.verify().catch(blame("verify failed"));
    if (damages.length > 0) throw new Fault(`verify found damage: ${JSON.stringify(damages)}`);
    // Each later loss and each merge may change how a followed moment is put together.
    for (const [at, { snapshot, evidence }] of this.#backups.entries()) {
      if (at !== index && !this.#follower) continue;
      this.#played.story.push(`restore backup ${at + 1} again, ${snapshot}`);
      await this.#judge(repository, snapshot, evidence);
    }
    await app.remove();
    await crowd.remove();
  }

  async #crowdDuringOutage(follower: HistoryFollower, { outageMs }: Conditions): Promise<void> {
    const { crowd, place, repository } = this.#cast;
    this.#played.story.push("the other streams are busy while the store is away");
    await place.whileAway(0, () => Promise.all([crowd.write(), sleep(outageMs)]));
    await follower.confirmed().catch(blame("following failed"));
    const latest = await repository.latest();
    const behind = [...(await crowd.ends())].filter(([name, last]) => latest.get(name)?.messages !== last);
    if (behind.length > 0) throw new Fault(`the repository lacks messages of ${behind.length} streams`);
    this.#note(follower.said().replaceAll(/[^;]*CROWD[^;]*;?/g, ""));
  }

  /** While a writer is at work, and maybe the store is away: all that was acknowledged by the time of `latest` is in it. */
  async #checkFigure(written: readonly Written[], conditions: Conditions): Promise<void> {
    const { app, place, repository } = this.#cast;
    const latest = (): ReturnType<HistoryRepository["latest"]> => repository.latest();
    const { outageMs } = conditions;
    const entry = (await (outageMs ? place.whileAway(outageMs, latest) : latest())).get(app.stream);
    const safeUntil = earliestTime(entry?.takenAt ?? "", conditions);
    const lost = written.filter(({ seq = 0, at = safeUntil }) => at < safeUntil && seq > (entry?.lastSequence ?? 0));
    if (lost.length > 0) throw new Fault(`it is said to be safe until ${entry?.takenAt}, but lacks ${lost[0]?.seq}`);
  }

  async #steps(steps: readonly Step[] = [], when = ""): Promise<void> {
    const { app } = this.#cast;
    for (const step of steps) {
      this.#played.story.push(when + tellStep(step));
      if (step.do !== "backup" && step.do !== "save") this.#lastRead = undefined;
      if (step.do === "backup") await (this.#follower ? this.#look(this.#follower, step) : this.#backUp(step));
      else if (step.do === "kill") await this.#kill(step);
      else if (step.do === "create-again") await app.remove().then(() => app.create());
      else if ("by" in step) await (step.do === "save" ? this.#save(step.by) : this.#goBack(step.by));
      else await app.change(step);
    }
  }

  /** Adds to the line of the present step. */
  #note(text: string): void {
    this.#played.story.push(`${this.#played.story.pop()} -> ${text}`);
  }

  #path(): string {
    return join(this.#props.directory, `step-${this.#played.story.length}`);
  }

  async #backUp({ busy, link, fresh, via }: Backup): Promise<string | undefined> {
    const { app } = this.#cast;
    const { history, story } = this.#played;
    const place = { directory: this.#path(), account: this.#account, stream: app.stream };
    const repository = fresh ? await HistoryRepository.init(place) : this.#cast.repository;
    const server = this.#props.stage.server(via);
    const slow = { delayMs: this.#dice.pick([2, 15]), bytesPerSecond: this.#dice.pick([700_000, 2_000_000]) };
    await using proxy = link && (await TcpProxy.start({ targetPort: server.port, ...(link === "slow" && slow) }));
    if (link === "cut") void proxy?.cutAfter("toClient", this.#dice.between(2_000, 30_000));
    const before = await app.read(this.#lastRead);
    const writing = busy ? await app.keepWriting(`${history.seed} ${history.number} ${story.length}`) : undefined;
    const { log: written = [], batches = [] } = writing?.writer ?? {};
    const acknowledged = written.reduce((last, { seq = 0 }) => Math.max(last, seq), 0);
    const backup = await repository
      .backUp((proxy ?? server).url)
      .catch(link === "cut" ? () => undefined : blame("the backup failed without a cause"))
      .finally(() => writing?.stop());
    this.#note(backup?.said ?? "failed");
    if (!backup) return undefined;
    const after = await app.read(busy ? undefined : before);
    this.#lastRead = after;
    const leaders = [...new Set([before.leader, after.leader])].join(" and then ");
    this.#note(`${after.messages.length} messages up to ${after.info.state.last_seq}${leaders && ` on ${leaders}`}`);
    const evidence = { kind: history.kind, before: seen(before), after: seen(after), written, batches, acknowledged };
    await this.#judge(repository, fresh ? backup.snapshot : "latest", evidence);
    if (!fresh) this.#backups.push({ snapshot: backup.snapshot, evidence });
    return backup.snapshot;
  }

  /** Judges what the follower has: last, and at a moment. The moment of a busy step lies among the writes. */
  async #look(follower: HistoryFollower, { busy }: Backup): Promise<void> {
    const { app, repository, conditions } = this.#cast;
    const { history, story } = this.#played;
    const caughtUp = (): Promise<void> => follower.confirmed().catch(blame("following failed"));
    await caughtUp();
    const before = await app.read(this.#lastRead);
    const writing = busy ? await app.keepWriting(`${history.seed} ${history.number} ${story.length}`) : undefined;
    const { log: written = [], batches = [] } = writing?.writer ?? {};
    if (writing) await sleep(this.#dice.between(0, 1_000));
    const acknowledged = written.reduce((last, { seq = 0 }) => Math.max(last, seq), 0);
    // A time has whole milliseconds, and the last message may be from within this one.
    await sleep(2);
    const moment = new Date().toISOString();
    if (writing) {
      await sleep(300);
      await this.#checkFigure(written, conditions as Conditions).finally(writing.stop);
      await caughtUp();
    }
    const after = await app.read(busy ? undefined : before);
    this.#lastRead = after;
    this.#note(`${moment}: ${after.messages.length} messages up to ${after.info.state.last_seq}; ${follower.said()}`);
    const still = {
      kind: history.kind,
      before: seen(after),
      after: seen(after),
      written: [],
      batches: [],
      acknowledged: 0,
    };
    await this.#judge(repository, "latest", still);
    // A queue is polled, so its moments promise nothing among writes and acknowledgements.
    if (busy && history.kind === "queue") return;
    // If the next step rolls the stream back, its last state is stored with only the covered acknowledgements (FO-26).
    // The moment would then have finished jobs again, and could not be compared exactly.
    if (history.kind === "queue")
      await eventually(async () => assert.ok(await repository.hasCoveredAcks(), "acknowledgements stay uncovered"));
    this.#backups.push({
      snapshot: moment,
      evidence: { ...still, before: seen(before), written, batches, acknowledged },
    });
  }

  async #judge(repository: HistoryRepository, snapshot: string, evidence: Evidence): Promise<void> {
    const { app, target } = this.#cast;
    // Older servers change what is restored into memory, and Relight says so: the times, or the headers of batches.
    const exactSince = evidence.kind === "batches" ? "2.15.0" : "2.12.0";
    const storage = versionAtLeast(this.#props.stage.target.version, exactSince) ? undefined : "file";
    const options = { ifExists: "fail", replicas: 1, storage } as const;
    await repository
      .restore(this.#props.stage.target.url, snapshot, options)
      .catch(blame("the backup does not restore"));
    const faults = judgeBackup(evidence, seen(await askLeader(target, app.stream)));
    this.#played.judged++;
    const warnings = faults.length > 0 ? await repository.warnings(snapshot) : [];
    // A follower misses values that are overwritten while it has no consumer. Then it must say so, and invent nothing.
    const isAdmitted =
      this.#follower !== undefined &&
      evidence.written.length > 0 &&
      warnings.some((one) => one.includes("may be missing")) &&
      faults.every((one) => /^(subjects lack|it ends at)/.test(one));
    if (faults.length > 0) this.#played.warned++;
    if (warnings.length > 0) this.#note(`warned: ${warnings.join("; ")}`);
    if (faults.length > 0 && !isAdmitted)
      throw new Fault(faults.map((fault) => `in the restored backup, ${fault}`).join("\n"));
    await jsRequest(target, `STREAM.DELETE.${app.stream}`);
  }

  async #save(by: Route): Promise<void> {
    const { stream } = this.#cast.app;
    const path = this.#path();
    this.#saved = path;
    if (by === "relight") this.#saved = (await this.#backUp({ do: "backup" })) ?? "";
    else if (by === "nats") await this.#nats("backup", stream, path);
    // The server may rename a file during the copy.
    else await patiently(() => cp(this.#props.stage.directoryOf(this.#account, stream), path, { recursive: true }));
  }

  async #goBack(by: Route): Promise<void> {
    const { app, repository } = this.#cast;
    const { stage } = this.#props;
    if (by === "relight") {
      await repository.restore(stage.server().url, this.#saved, { ifExists: "replace" }).catch(blame("it failed"));
    } else if (by === "nats") {
      let attempts = 0;
      await patiently(async () => {
        // A cluster before 2.15 gives up a failed restore after 5 s, and then deletes any new stream of its name.
        if (attempts++ > 0) await sleep(7_000);
        await app.remove();
        await this.#nats("restore", this.#saved);
      });
    } else {
      const directory = stage.directoryOf(this.#account, app.stream);
      await stage.outage(async () => {
        await rm(directory, { recursive: true });
        await cp(this.#saved, directory, { recursive: true });
      });
    }
    await app.leader();
  }

  async #nats(...args: readonly string[]): Promise<void> {
    const { natsCli = assert.fail("there is no nats CLI"), stage } = this.#props;
    const user = ["--user", this.#account, "--password", this.#account];
    await natsCli.run(stage.server().url, ...user, "stream", ...args, "--no-progress");
  }

  async #kill({ role, loses, meanwhile, lagging }: Kill): Promise<void> {
    const { app } = this.#cast;
    const { stage } = this.#props;
    if (role && !(await app.arrange(stage.victim.name, role))) this.#note("the replicas did not settle first");
    await stage.outage(async () => {
      if (loses) this.#note(await damageStore(stage.directoryOf(this.#account, app.stream), loses, this.#dice));
      // Without a meta leader, a backup has a reason to fail.
      if (meanwhile) await stage.ready(this.#account);
      await this.#steps(meanwhile, "  while it is down, ");
    });
    await this.#steps(lagging, "  while it lags, ");
    await stage.caughtUp();
    await stage.ready(this.#account);
    await app.leader();
  }
}
