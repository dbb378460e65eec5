import { readSettings } from "../../../src/agent/configuration/settings.ts";
import type { ActivityDocument, ActivityRow } from "../../../src/web/server/activity/activity-log.ts";
import type { AlarmRow, BackupsDocument, OverviewDocument } from "../../../src/web/server/api.ts";
import type { RetentionDocument } from "../../../src/web/server/documents/retention-document.ts";
import { agentSettingsDocument, type SettingsDocument } from "../../../src/web/server/documents/settings-document.ts";
import { ago, alarms, overviewDocument, streamRow, streamRows } from "./page-documents.ts";

export const longNames = [
  "cdc-postgres-public-customer_addresses",
  "cdc-postgres-public-customer_payment_methods",
] as const;

/** 30 streams, of which one was purged, one was deleted and one has no recent backup. */
export function threeProblems(): OverviewDocument {
  const [loss, overdue] = alarms as readonly [AlarmRow, AlarmRow];
  const [deleted, similar] = longNames;
  const audit = { kind: "purge", at: ago(1_500_000), client: { user: "deploy-bot" } } as const;
  const streams = [
    streamRow("ORDERS", { state: "wrong", note: "data loss", messages: 312 }),
    streamRow("PAYMENTS", { state: "wrong", note: "backup overdue", lossMs: 4_440_000 }),
    streamRow(deleted, { account: "DATA", state: "wrong", note: "deleted", vanishedAt: ago(600_000), lossMs: 0 }),
    streamRow(similar, { account: "DATA" }),
    ...streamRows(28).slice(2),
  ];
  const deletion: AlarmRow = {
    ...loss,
    id: "vanished",
    code: "vanished",
    account: "DATA",
    stream: deleted,
    text: `DATA/${deleted}: the stream no longer exists. Its last backup has 48,211 messages, and is kept until the loss is undone or accepted`,
  };
  return overviewDocument(streams, {
    user: "alice",
    state: "wrong",
    headline: ["Data loss in 2 streams."],
    alarms: [{ ...loss, audit }, deletion, overdue],
  });
}

const runs: readonly Omit<ActivityRow, "id" | "at">[] = [
  {
    kind: "backup",
    result: "failed",
    durationMs: 31_200,
    text: "29 streams, 4.10 MiB added",
    errors: ["APP/PAYMENTS: the stream has no leader"],
  },
  { kind: "action", result: "ok", durationMs: 4_100, text: "Undo data loss in ORDERS", user: "alice", errors: [] },
  { kind: "restore", result: "ok", durationMs: 3_900, text: "APP/ORDERS: 48,211 messages merged", errors: [] },
  { kind: "drill", result: "ok", durationMs: 372_000, text: "Restore test of 30 streams", errors: [] },
  { kind: "retention", result: "ok", text: "Deleted 264 snapshots, kept 812, freed 1.20 GiB", errors: [] },
];

export const activity: ActivityDocument = {
  rows: runs.map((run, index) => ({ ...run, id: `d${index}`, at: ago(index * 900_000) })),
  next: "older",
  failing: [{ kind: "copy", text: "s3://backups-dr/nats: access denied", hint: "Check the credentials." }],
};

export const backups: BackupsDocument = {
  released: { count: 0, streams: [] },
  count: 812,
  next: ago(1_500_000),
  backups: Array.from({ length: 5 }, (_, index) => ({
    id: `20261218T031500.932Z-11f6364${index}`,
    at: ago(index * 300_000),
    streams: 30,
    messages: 2_404_118,
    addedBytes: 4_300_000,
    isHeld: index === 3,
    notes: index === 1 ? ["APP/PAYMENTS: the stream has no leader"] : [],
  })),
};

export const retention: RetentionDocument = {
  rules: ["keeps all backups for 2 days and one per day for 30 days"],
  holds: [{ snapshot: "20261218T031500.932Z-11f63645", until: ago(-86_400_000) }],
};

const configuration = `
repository: /backups/nats
server: nats://127.0.0.1:1
rto: 10min
targets: { "LOGS_*": { rpo: 1h, retention: { keep_within: 7d } } }
alarms: { webhook: "http://127.0.0.1:1/hook" }
`;

export const settings: SettingsDocument = agentSettingsDocument(
  readSettings(configuration, "/etc/relight/relight.yaml"),
  new Date(),
);
