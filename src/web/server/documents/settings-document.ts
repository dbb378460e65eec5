import { isNever, whenText } from "../../../agent/configuration/describe-settings.ts";
import type { AgentSettings } from "../../../agent/configuration/settings.ts";
import type { Schedule } from "../../../agent/schedule.ts";
import { describeRules } from "../../../maintenance/retention/describe-rules.ts";
import type { ConfiguredPolicy } from "../../../maintenance/retention/recorded-policy.ts";
import {
  followedBelowMs,
  strictestLossMs,
  type TargetException,
  type Targets,
} from "../../../repository/reports/targets.ts";
import { durationWords } from "../../../time/duration.ts";

type Setting = readonly [label: string, value: string];

/** The effective settings. Each value is selected here by name, so that a new secret cannot appear by accident. */
export interface SettingsDocument {
  /** The agent's configuration file. null: no agent serves the UI, and the settings are from the repository. */
  readonly file: string | null;
  readonly sections: readonly { readonly title: string; readonly settings: readonly Setting[] }[];
}

/** Pure. */
export function agentSettingsDocument(settings: AgentSettings, now: Date): SettingsDocument {
  const { file, targets, retention, copies } = settings;
  const retentionRows = [
    ...retentionSettings(isNever(retention.when) ? null : retention.policy),
    ...copies.map(({ name, policy }): Setting => [`Copy ${name}`, describeRules(policy)]),
  ];
  return {
    file,
    sections: [
      { title: "Schedules", settings: scheduleSettings(settings, now) },
      { title: "Targets", settings: targetSettings(targets) },
      { title: "Retention", settings: retentionRows },
      { title: "Alarm receivers", settings: receiverSettings(settings) },
    ],
  };
}

/** What an agent has recorded in the repository. Pure. */
export function recordedSettingsDocument(
  targets: Targets | undefined,
  policy: ConfiguredPolicy | null | undefined,
): SettingsDocument {
  return {
    file: null,
    sections: [
      { title: "Targets", settings: targets ? targetSettings(targets) : [] },
      { title: "Retention", settings: policy === undefined ? [] : retentionSettings(policy) },
    ],
  };
}

function scheduleSettings(
  { backup, verify, replicas, drill, retention, copies, targets }: AgentSettings,
  now: Date,
): readonly Setting[] {
  const describe = (schedule: Schedule | undefined): string =>
    !schedule || isNever(schedule) ? "disabled" : whenText(schedule, now);
  const isFollowing = strictestLossMs(targets) < followedBelowMs;
  return [
    ["Backup", describe(backup)],
    [
      "Continuous backup",
      isFollowing ? `enabled for streams with an RPO under ${durationWords(followedBelowMs)}` : "disabled",
    ],
    ["Verification", describe(verify.when)],
    ["Replica verification", describe(replicas?.when)],
    ["Drill", describe(drill)],
    ["Retention", describe(retention.when)],
    ...copies.map(({ name, when }): Setting => [`Copy ${name}`, describe(when)]),
  ];
}

function targetSettings(targets: AgentSettings["targets"]): readonly Setting[] {
  const describe = ({ loseAtMostMs, backWithinMs }: Omit<TargetException, "match">): string => {
    const rtoMs = backWithinMs ?? targets.backWithinMs;
    return `RPO ${durationWords(loseAtMostMs ?? targets.loseAtMostMs)}, ${rtoMs === null ? "no RTO" : `RTO ${durationWords(rtoMs)}`}`;
  };
  const list = (patterns: readonly string[] = []): string => patterns.join(", ") || "none";
  return [
    ["Default", describe(targets)],
    ...targets.exceptions.map((exception): Setting => [exception.match, describe(exception)]),
    ["Included streams", targets.streams ? list(targets.streams) : "all"],
    ["Excluded streams", list(targets.exclude)],
    ["Expected purges", list(targets.expectPurges)],
    ["Expected deletions", list(targets.expectDeletions)],
  ];
}

/** null: retention is disabled. */
const retentionSettings = (policy: ConfiguredPolicy | null): readonly Setting[] => [
  ["Default", describeRules(policy ?? undefined)],
  ...(policy?.perStream ?? []).map((rules): Setting => [rules.match, describeRules(rules)]),
];

/** Only counts, because URLs and commands can contain credentials. */
function receiverSettings({ alarms, heartbeat }: AgentSettings): readonly Setting[] {
  const receivers = {
    Slack: alarms.slack,
    Alertmanager: alarms.alertmanager,
    Webhook: alarms.webhook,
    Command: alarms.command,
    "NATS subject": alarms.subject,
    Heartbeat: heartbeat,
  };
  return Object.entries(receivers).flatMap(([label, configured]): Setting[] => {
    const count = [configured ?? []].flat().length;
    return count > 0 ? [[label, `${count} configured`]] : [];
  });
}
