import { resolve } from "node:path";
import { type ConfiguredPolicy, hasStreamRules } from "../../maintenance/retention/recorded-policy.ts";
import { followedBelowMs, strictestLossMs, type Targets } from "../../repository/reports/targets.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { type StoreSettings, storeSettingsOf } from "../../repository/store/store-kinds.ts";
import { systemClock } from "../../system/clock.ts";
import { ambiguousUnit, dayMs, durationWords, hourMs } from "../../time/duration.ts";
import { longestGap, type Schedule } from "../schedule.ts";
import { ConfigurationText, nameOf } from "./configuration-text.ts";
import { type Configuration, configurationKind, type When } from "./keys.ts";
import { copyPolicy, parseKeepRules, repositoryPolicy, retentionIsOffText } from "./retention.ts";
import { type Connections, connectionsOf } from "./site.ts";

/** What the agent does: the configuration with all defaults. */
export interface AgentSettings extends Connections {
  /** The absolute path of the configuration. */
  readonly file: string;
  /** Undefined: this agent has all streams. */
  readonly shard: Shard | undefined;
  readonly backupParallel?: number | undefined;
  readonly repository: RepositorySettings;
  /** Undefined: the servers tell which site they are. */
  readonly siteName: string | undefined;
  /** The names of the accounts are known when they were reached. */
  readonly targets: Omit<Targets, "accounts">;
  /** Whether to subscribe to the servers' audit events. Undefined: only in accounts without leaf node connections. */
  readonly auditEvents: boolean | undefined;
  readonly backup: Schedule;
  readonly verify: { readonly when: Schedule; readonly share: number };
  /** Undefined: replicas are not read. */
  readonly replicas: ReplicaSettings | undefined;
  readonly drill: Schedule;
  readonly drillLiftsMaxAge: boolean;
  readonly drillBytes: number | undefined;
  readonly retention: { readonly when: Schedule; readonly policy: ConfiguredPolicy; readonly maxRewriteBytes?: number };
  readonly copies: readonly CopySettings[];
  readonly alarms: Configuration["alarms"];
  readonly heartbeat: Configuration["heartbeat"];
  readonly listen: Configuration["listen"];
  readonly page: PageSettings;
  /** What the file allows, but probably does not mean. */
  readonly warnings: readonly string[];
}

/** How the replicas of streams are verified. */
export interface ReplicaSettings {
  readonly when: Schedule;
  /** The budget of one run. */
  readonly bytes: number;
  readonly bytesPerSecond: number;
}

/** Who sees the page, and what they may do. */
export interface PageSettings {
  readonly signIn: string | undefined;
  readonly certificate: string | undefined;
  readonly certificateKey: string | undefined;
  readonly behindProxy: string | undefined;
  readonly allow: Configuration["web"]["allow"];
}

/** As the command line names them. */
export interface RepositorySettings extends StoreSettings {
  readonly repository: string;
  readonly passwordFile?: string;
  readonly passwordCommand?: string;
  readonly identity?: readonly string[];
}

/** A further repository, which gets copies of the backups. */
export interface CopySettings {
  readonly name: string;
  readonly repository: RepositorySettings;
  readonly when: Schedule;
  /** What it keeps; undefined: everything. */
  readonly policy: ConfiguredPolicy | undefined;
  readonly maxRewriteBytes?: number;
}

/** `shard` replaces that of the file. Throws FILE_SYSTEM, and CONFIGURATION_INVALID with all that is wrong. */
export async function loadSettings(path: string, shard?: Shard): Promise<AgentSettings> {
  const settings = settingsIn(await ConfigurationText.load(path));
  return shard ? { ...settings, shard: unlessAlone(shard) } : settings;
}

/** The only shard is an agent like any other. */
const unlessAlone = (shard: Shard | undefined): Shard | undefined => (shard?.count === 1 ? undefined : shard);

/** Throws CONFIGURATION_INVALID. */
export const readSettings = (content: string, path: string): AgentSettings =>
  settingsIn(new ConfigurationText(content, path));

function settingsIn(text: ConfigurationText): AgentSettings {
  const configuration = configurationKind.read(text.root, text);
  text.throwFaults();
  const settings = {
    ...connectionsOf(configuration as Configuration, text),
    ...checkedWork(configuration as Configuration, text),
  };
  checkPasswordSources(configuration as Configuration, text);
  text.throwFaults();
  return { ...settings, warnings: text.warnings };
}

type WorkSettings = Omit<AgentSettings, "warnings" | keyof Connections>;

/** All settings but the connections. Notes their faults in `text`. */
export function checkedWork(configuration: Configuration, text: ConfigurationText): WorkSettings {
  const settings = settingsOf(configuration, text);
  checkSense(settings, text);
  checkRetentionInterval(configuration.retention, text);
  return settings;
}

/** `retention: { every: 30d }` looks like a retention period, but keeps the default of ten years. */
function checkRetentionInterval(retention: Configuration["retention"], text: ConfigurationText): void {
  const { every = 0 } = retention;
  const looksLikePeriod = Number.isFinite(every) && every >= 7 * dayMs;
  if (!looksLikePeriod || parseKeepRules(retention)) return;
  text.doubt(
    ["retention", "every"],
    "`every` sets how often retention runs, so daily backups are still kept for 10 years; to set the retention period, use `keep_within`",
  );
}

function checkPasswordSources(configuration: Configuration, text: ConfigurationText): void {
  const check = (section: RepositoryKeys, path: readonly string[]): void => {
    if (!section.password_file || !section.password_command) return;
    text.doubt(
      [...path, "password_command"],
      "`password_command` is ignored because `password_file` is also set; remove one of them",
    );
  };
  check(configuration, []);
  for (const [name, copy] of configuration.copies ?? []) check(copy, ["copies", name]);
}

/** Finds values that are possible one by one, but not together. */
function checkSense({ targets, backup, retention, copies }: WorkSettings, text: ConfigurationText): void {
  if (targets.streams?.length === 0)
    text.wrong(["include"], "`include` is an empty list, so no stream would be backed up");
  if (hasStreamRules(retention.policy) && twice(retention.when) === null) text.wrong(["retention"], retentionIsOffText);
  const { perStream = [] } = retention.policy;
  const policies: readonly { at: readonly string[]; policy: ConfiguredPolicy | undefined; when: Schedule }[] = [
    { at: ["retention"], policy: retention.policy, when: retention.when },
    ...copies.map(({ name, policy, when }) => ({ at: ["copies", name], policy, when })),
    ...perStream.map(({ match, ...policy }) => ({ at: ["targets", match, "retention"], policy, when: retention.when })),
  ];
  for (const { at, policy: { withinMs, perStream: _perStream, ...counts } = {}, when } of policies) {
    const node = text.nodeAt([...at, "keep_within"]);
    const isOnlyRule = node !== undefined && Object.values(counts).every((count) => count === undefined);
    if (!isOnlyRule || withinMs === undefined || twice(when) === null || withinMs >= (twice(backup) ?? 0)) continue;
    const keeps = `a retention period of ${durationWords(withinMs)} keeps little more than the latest backup`;
    if (ambiguousUnit(nameOf(node))?.unit !== "m") text.doubt(node, keeps);
    else text.wrong(node, `${keeps}; use mo for months or min for minutes`);
  }
}

const usualLossMs = 15 * 60_000;
/** A follower stores changes every second, and readers need a few more to learn of them. */
const leastLossMs = 5_000;
/** Backups cannot keep a stricter target, so following alone does, with a backup now and then. */
const leastByBackupsMs = 10_000;
const whileFollowedMs = { usual: 5 * 60_000, most: 60 * 60_000 };
/** So many backups fit into the time that may be lost: one may fail, and the next one may be late. */
const backupsInTarget = 3;

/** The gaps of a cron schedule depend on the date. */
const gapOf = (schedule: Schedule): number => longestGap(schedule, new Date(systemClock.now()));

/** An entry with only `retention` must not hide the RPO or RTO of an earlier entry that matches too. */
const setsOnlyRetention = ({ retention, ...others }: { readonly retention: unknown }): boolean =>
  retention !== undefined && Object.values(others).every((value) => value === undefined);

export const exceptionsOf = ({ targets }: Pick<Configuration, "targets">): Targets["exceptions"] =>
  [...(targets ?? [])]
    .filter(([, target]) => !setsOnlyRetention(target))
    .map(([match, target]) => ({
      match,
      loseAtMostMs: target.rpo ?? null,
      backWithinMs: target.rto ?? null,
      ...(target.priority === undefined ? {} : { priority: target.priority }),
    }));

function settingsOf(given: Configuration, text: ConfigurationText): WorkSettings {
  const { backup, verify, drill, retention, alarms, heartbeat, listen, web } = given;
  const exceptions = exceptionsOf(given);
  const stated = scheduleOf(backup, ["backup"], text);
  const gap = stated && gapOf(stated);
  const loseAtMostMs = given.rpo ?? (gap === undefined ? usualLossMs : 2 * gap);
  const strictest = strictestLossMs({ loseAtMostMs, exceptions });
  if (strictest < leastLossMs) {
    text.wrong(["rpo"], "`rpo` must be at least 5s");
  }
  const losses = [loseAtMostMs, ...exceptions.flatMap((one) => one.loseAtMostMs ?? [])];
  const everyMs = Math.min(
    ...losses.map((ms) => (ms < leastByBackupsMs ? whileFollowedMs.usual : ms / backupsInTarget)),
  );
  if (gap !== undefined && losses.some((ms) => gap > (ms < followedBelowMs ? whileFollowedMs.most : ms))) {
    text.wrong(
      ["backup"],
      "the backup schedule is too infrequent to meet `rpo`; remove `backup` to derive the schedule from `rpo`",
    );
  }
  const verified = scheduleOf(verify, ["verify"], text) ?? { everyMs: dayMs };
  const replicas = replicasOf(given.verify_replicas, text);
  const drilled = scheduleOf(drill, ["drill"], text) ?? { everyMs: 7 * dayMs };
  const retained = {
    when: scheduleOf(retention, ["retention"], text) ?? { everyMs: dayMs },
    policy: repositoryPolicy(given),
    maxRewriteBytes: retention.max_repack_size,
  };
  const copies = [...(given.copies ?? [])].map(([name, copy]): CopySettings => {
    return {
      name,
      repository: copyRepositoryOf(copy, given),
      when: copyScheduleOf(name, copy, text),
      policy: copyPolicy(given, copy, { isRetentionOn: gapOf(retained.when) < Infinity }),
      maxRewriteBytes: retained.maxRewriteBytes,
    };
  });
  return {
    file: resolve(text.path),
    shard: unlessAlone(given.shard),
    repository: repositoryOf(given),
    siteName: given.site,
    targets: {
      streams: given.include ?? null,
      exclude: given.exclude ?? [],
      expectPurges: given.expect_purges ?? [],
      expectDeletions: given.expect_deletions,
      loseAtMostMs,
      backWithinMs: given.rto ?? null,
      exceptions,
      compareWithinMs: given.compare_within,
      verifiedWithinMs: twice(verified),
      verifiesReplicas: replicas && true,
      provenWithinMs: twice(drilled),
      retainedWithinMs: twice(retained.when),
      copies: copies.map(({ name, repository, when }) => copyTargetOf(name, repository.repository, when)),
    },
    auditEvents: given.audit_events,
    backup: stated ?? { everyMs },
    backupParallel: given.backup.parallel,
    verify: { when: verified, share: verify.read },
    replicas,
    drill: drilled,
    drillLiftsMaxAge: drill.lift_max_age ?? false,
    drillBytes: drill.space,
    retention: retained,
    copies,
    alarms,
    heartbeat,
    listen,
    page: pageSettingsOf(web),
  };
}

export const pageSettingsOf = (web: Configuration["web"]): PageSettings => ({
  signIn: web.users_file,
  certificate: web.tls_cert,
  certificateKey: web.tls_key,
  behindProxy: web.public_url,
  allow: web.allow,
});

function replicasOf(given: Configuration["verify_replicas"], text: ConfigurationText): ReplicaSettings | undefined {
  if (given === undefined || given.every === Number.POSITIVE_INFINITY) return undefined;
  const when = scheduleOf(given, ["verify_replicas"], text) ?? { everyMs: hourMs };
  return { when, bytes: given.read, bytesPerSecond: given.rate };
}

type RepositoryKeys = Pick<Configuration, "repository" | "password_file" | "password_command" | "identity">;

export const repositoryOf = (given: RepositoryKeys): RepositorySettings => ({ ...placeOf(given), ...unlockOf(given) });

/** A copy without a key of its own opens like the main repository. */
export const copyRepositoryOf = (copy: RepositoryKeys, main: RepositoryKeys): RepositorySettings => ({
  ...placeOf(copy),
  ...unlockOf(Object.keys(unlockOf(copy)).length > 0 ? copy : main),
});

const placeOf = (given: RepositoryKeys): RepositorySettings => ({
  repository: given.repository,
  ...storeSettingsOf(({ words }) => Reflect.get(given, words.join("_"))),
});

const unlockOf = (given: RepositoryKeys): Omit<RepositorySettings, "repository"> => ({
  ...(given.password_file ? { passwordFile: given.password_file } : {}),
  ...(given.password_command ? { passwordCommand: given.password_command } : {}),
  ...(given.identity ? { identity: given.identity } : {}),
});

/** The time after which work is overdue, allowing for one missed run; null: the work never runs. */
function twice(schedule: Schedule): number | null {
  const ms = 2 * gapOf(schedule);
  return Number.isFinite(ms) ? ms : null;
}

export const copyScheduleOf = (name: string, copy: When, text: ConfigurationText): Schedule =>
  scheduleOf(copy, ["copies", name], text) ?? { everyMs: dayMs };

export const copyTargetOf = (name: string, place: string, when: Schedule) => ({ name, place, withinMs: twice(when) });

/** Returns undefined if the file sets none of these keys. */
function scheduleOf(when: When, at: readonly string[], text: ConfigurationText): Schedule | undefined {
  const { every, cron, timezone: timeZone } = when;
  if (every !== undefined && cron !== undefined)
    text.wrong([...at, "cron"], "`every` and `cron` are mutually exclusive");
  if (timeZone !== undefined && cron === undefined) text.wrong([...at, "timezone"], "`timezone` requires `cron`");
  if (cron !== undefined) return { cron, timeZone };
  return every === undefined ? undefined : { everyMs: every };
}
