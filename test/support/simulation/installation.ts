import { basename } from "node:path";
import type { Agent } from "./agent.ts";
import type { Application, HeldJob } from "./application.ts";
import {
  type Policy,
  type Setup,
  type StreamSpec,
  type StreamView,
  streamKey,
  type Violation,
  type World,
} from "./history.ts";
import { RetentionModel } from "./oracle/retention-model.ts";
import { type Announcement, type Finding, StreamLedger } from "./oracle/stream-ledger.ts";
import type { RelightHost } from "./relight.ts";
import type { Servers } from "./servers.ts";

/** A backup that the history asked for, with the streams as the servers had them. */
export interface KnownBackup {
  readonly snapshot: string;
  /** A time after the backup and before the next step; RFC 3339. */
  readonly time: string;
  readonly world: World;
  /** The streams before the backup. A mirror or source can catch up at any moment in between. */
  readonly worldBefore: World;
  /** By stream key: "ACCOUNT/STREAM" as Relight prints it. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly newPacks: readonly string[];
}

export interface Parts {
  readonly setup: Setup;
  readonly servers: Servers;
  readonly application: Application;
  readonly relight: RelightHost;
  readonly agent: Agent | undefined;
  /** The URL of an empty server for test restores. */
  readonly spareUrl: string;
  readonly transcript: string[];
}

interface ExpectedReport {
  readonly ids: readonly number[];
  /** Those that no backup has. */
  readonly unsaved?: readonly number[];
  readonly consumer?: string;
}

const resets = ["delete", "lose-disk", "rename-account", "rollback", "disk-returns"];

/** The running parts of a history, and what the oracle knows about them. */
export class Installation {
  readonly parts: Parts;
  readonly ledgers: ReadonlyMap<string, StreamLedger>;
  readonly retention = new RetentionModel();
  /** The names of the packs that an accident has removed from the repository. */
  readonly lostPacks: string[] = [];
  /** The `release` commands that recoveries have printed because they needed those packs. */
  readonly advisedReleases: string[][] = [];
  /** The jobs that slow workers hold. `pick` selects the consumer. */
  readonly slowJobs: { readonly stream: string; readonly pick: number; readonly job: HeldJob }[] = [];
  readonly backups: KnownBackup[] = [];
  readonly violations: Violation[] = [];
  /** Alarms that were already reported as a violation. */
  readonly ignoredAlarms = new Set<string>();
  /** Critical alarms that have been judged, with or without a violation. */
  readonly explainedAlarms = new Set<string>();
  policy: Policy;
  /** Something has happened that may raise a critical alarm, and no green status has followed yet. */
  isDisturbed = false;
  /** The ids of the loss alarms that the webhook had open at the last backup. Undefined in a step that may close a loss. */
  standingLosses: { readonly ids: ReadonlySet<string>; readonly judgedNotifications: number } | undefined;
  /** The site has been moved, after which the oracle no longer knows the repository's snapshots. */
  isOver = false;
  /** The stream that is purged between the backup that finds a site conflict and the move. */
  purgesInConflict: string | undefined;
  /** Only traffic and small removals have happened since the last backup of all streams. */
  isCalm = false;
  /** By stream key: the messages that the next backup must report as removed, or as skipped by a consumer. */
  readonly expectedReports = new Map<string, ExpectedReport>();
  /** Those that the last backup has reported. */
  readonly confirmedReports = new Map<string, ExpectedReport>();
  /** Set while a slow backup waits. */
  endSlowBackup: (() => Promise<void>) | undefined;
  readonly beforeNextBackup: (() => Promise<void>)[] = [];
  /** By stream key, or "" for all streams. */
  readonly #circumstances = new Map<string, string[]>();

  constructor(parts: Parts) {
    this.parts = parts;
    this.policy = parts.setup.policy;
    this.ledgers = new Map(parts.setup.streams.map((spec) => [streamKey(spec), new StreamLedger(spec)]));
  }

  get keys(): string[] {
    return [...this.ledgers.keys()];
  }

  get world(): World {
    return new Map([...this.ledgers].flatMap(([key, { view }]) => (view ? [[key, view] as const] : [])));
  }

  lastBackupOf(key: string): StreamView | undefined {
    return this.backups.findLast(({ world }) => world.has(key))?.world.get(key);
  }

  /** The key of the stream that Relight calls so. Only SHOP has names that another place has too. */
  keyOf(account: string | null | undefined, stream: string | null): string | undefined {
    const isMatch = ({ name, place }: StreamSpec): boolean =>
      name === stream && (place === "SHOP") === (account === "SHOP");
    const spec = this.parts.setup.streams.find(isMatch);
    return spec && streamKey(spec);
  }

  /** Remembers something that can explain a later violation. */
  note(circumstance: string, key = ""): void {
    this.#circumstances.set(key, [...(this.#circumstances.get(key) ?? []), circumstance]);
  }

  /** Without `key`, for any stream. */
  has(circumstance: string, key?: string): boolean {
    if (key !== undefined) return this.#circumstances.get(key)?.includes(circumstance) ?? false;
    return [...this.#circumstances.values()].some((noted) => noted.includes(circumstance));
  }

  /** How many accidents have made a stream reuse its sequences. */
  countResets(key: string): number {
    const noted = [...(this.#circumstances.get("") ?? []), ...(this.#circumstances.get(key) ?? [])];
    return noted.filter((event) => resets.includes(event)).length;
  }

  report(findings: readonly Finding[], key?: string): void {
    const sets =
      key === undefined
        ? [...this.#circumstances.values()]
        : [this.#circumstances.get(""), this.#circumstances.get(key)];
    const circumstances = [...new Set(sets.flatMap((noted) => noted ?? []))];
    for (const { text, ...finding } of findings) {
      const violation = { ...finding, text: key === undefined ? text : `${key}: ${text}`, circumstances };
      if (this.violations.some((earlier) => earlier.text === violation.text)) continue;
      this.violations.push(violation);
      this.parts.transcript.push(`    ! ${violation.invariant} ${violation.code}: ${violation.text}`);
    }
  }

  /** Reads the servers after a step without a command. `isLost`: whether an accident has hit a stream. */
  async observe(isLost: (spec: StreamSpec) => boolean = () => false, { hasOnlyTraffic = false } = {}): Promise<void> {
    const world = await this.parts.application.readWorld(hasOnlyTraffic ? this.world : undefined);
    for (const [key, ledger] of this.ledgers) ledger.observe(world.get(key), isLost(ledger.spec));
  }

  /** Reads the servers after a command, and checks that it has changed only what it announced. */
  async observeCommand(announcements: ReadonlyMap<string, Announcement> = new Map()): Promise<void> {
    const { application } = this.parts;
    for (const [key, { spec }] of this.ledgers)
      if (announcements.has(key) && (await application.isClosed(spec)))
        this.report([{ invariant: 1, code: "stream-closed", text: "the stream accepts no publishes" }], key);
    const world = await application.readWorld(announcements.size === 0 ? this.world : undefined);
    for (const [key, ledger] of this.ledgers)
      this.report(ledger.observeCommand(world.get(key), announcements.get(key)), key);
    for (const key of announcements.keys()) this.note("restored", key);
    const strangers = await application.strangers();
    if (strangers.length > 0)
      this.report([{ invariant: 1, code: "left-streams", text: `streams were left behind: ${strangers.join(", ")}` }]);
  }

  /** The ids of the repository's snapshots, oldest first. */
  async snapshotIds(): Promise<string[]> {
    const names = (await this.parts.relight.list("snapshots")).map((path) => basename(path));
    return names.filter((name) => /^2\d{7}T[\d.]+Z-[0-9a-f]+$/.test(name)).sort();
  }

  /** Tells the retention model about new snapshots. `streams`: those that their runs can have backed up. */
  async registerRuns(streams: readonly string[] = this.keys): Promise<void> {
    for (const id of await this.snapshotIds()) this.retention.addRun(id, streams);
  }

  /** The application declares its streams and consumers, which must always succeed. */
  async startApplication(): Promise<void> {
    const refusals = await this.parts.application.declare(this.parts.setup.streams);
    const codeOf = (text: string): string =>
      this.parts.setup.streams.some((stream) => isForcedChange(stream, text))
        ? "changed-consumer"
        : "application-refused";
    this.report(refusals.map((text) => ({ invariant: 1, code: codeOf(text), text })));
    await this.observe();
  }
}

/** Whether a refused declaration is about a setting that some servers cannot restore together with the position. */
const isForcedChange = ({ name: stream, isInMemory, isReplicated, consumers }: StreamSpec, refusal: string): boolean =>
  consumers.some((consumer) => {
    if (!refusal.includes(`.${stream}.${consumer.name}`)) return false;
    if (refusal.includes("start sequence can not")) return isInMemory || consumer.isInMemory;
    if (refusal.includes("storage type can not")) return consumer.isInMemory;
    return refusal.includes("deliver policy can not") && isReplicated && consumer.policy === "last_per_subject";
  });
