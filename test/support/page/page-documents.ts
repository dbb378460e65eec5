import { action } from "../../../src/hints/hint.ts";
import { suggested } from "../../../src/hints/shell-command.ts";
import type {
  AlarmRow,
  BackupPoint,
  ClusterDocument,
  DrillDocument,
  JobDocument,
  MessagesDocument,
  OverviewDocument,
  RestorePlanDocument,
  StreamDocument,
  StreamRow,
} from "../../../src/web/server/api.ts";

const minute = 60_000;
const hour = 60 * minute;
const day = 24 * hour;

/** RFC 3339. */
export const ago = (ms: number): string => new Date(Date.now() - ms).toISOString();

/** A stream with which all is well, unless `own` says otherwise. */
export function streamRow(stream: string, own: Partial<StreamRow> = {}): StreamRow {
  const lossMs = own.lossMs ?? 2 * minute;
  const messages = own.messages ?? 48_211;
  return {
    account: "APP",
    stream,
    messages,
    lossMs,
    safeUntil: ago(lossMs),
    restoreMs: 9_000,
    state: "safe",
    note: "",
    target: { loseAtMostMs: 15 * minute, backWithinMs: 10 * minute },
    provenAt: ago(day),
    comparedAt: ago(day),
    hasFailedDrill: false,
    isPresent: !own.vanishedAt,
    vanishedAt: null,
    bytes: messages * 340,
    trend: Array.from({ length: 16 }, (_, step) => {
      const kind = messages % 4;
      const share = [0.4 + step / 25, 0.9 + 0.1 * Math.sin(step), 0.5 + (step % 8) / 16, step / 15][kind] ?? 1;
      return Math.round(messages * share);
    }),
    ...own,
  };
}

const names = [
  ...[
    "ORDERS",
    "PAYMENTS",
    "INVOICES",
    "SHIPMENTS",
    "CARTS",
    "REFUNDS",
    "AUDIT",
    "TELEMETRY",
    "KV_sessions",
    "KV_prices",
  ],
  ...["KV_features", "OBJ_receipts", "EMAILS", "STOCK", "SEARCH", "REVIEWS", "LOGINS", "WEBHOOKS", "RETURNS", "LEDGER"],
];

/** So many streams, all safe, each a little different. */
export function streamRows(count: number): readonly StreamRow[] {
  return Array.from({ length: count }, (_, index) => {
    const round = Math.floor(index / names.length);
    return streamRow(`${names[index % names.length]}${round === 0 ? "" : `_${round}`}`, {
      messages: 1_200 + ((index * 7_919) % 97) ** 3,
      lossMs: (20 + ((index * 37) % 220)) * 1_000,
      restoreMs: (1 + ((index * 13) % 40)) * 1_000,
      provenAt: ago(day * (1 + (index % 3))),
    });
  });
}

export function overviewDocument(streams: readonly StreamRow[], own: Partial<OverviewDocument> = {}): OverviewDocument {
  return {
    user: null,
    allow: ["restore", "recover"],
    at: ago(0),
    repository: "s3://backups/nats",
    state: "safe",
    alarms: [],
    site: "prod-eu",
    storedBytes: 48_300_000_000,
    notices: [],
    notes: [],
    streamsWithoutBackup: 0,
    lastDrillAt: ago(day),
    shards: [],
    copies: [
      {
        name: "offsite",
        place: "s3://backups-dr/nats",
        state: "safe",
        newestAt: ago(3 * hour),
        text: "Off-site copy s3://backups-dr/nats: the latest backup is 3 hours old.",
      },
    ],
    headline: [
      `${streams.length} streams are protected.`,
      "Data at risk: the last 4 minutes of messages.",
      "Estimated restore time: 6 minutes (restore-tested yesterday).",
    ],
    total: { streams: streams.length, lossMs: 4 * minute, restoreMs: 6 * minute, provenAt: ago(day) },
    verifiedAt: ago(5 * hour),
    streams,
    ...own,
  };
}

export const alarms: readonly AlarmRow[] = [
  {
    id: "created-anew APP/ORDERS",
    kind: "history",
    account: "APP",
    stream: "ORDERS",
    since: ago(25 * minute),
    until: ago(-day),
    state: "wrong",
    text: "APP/ORDERS: the stream lost 48,211 of 48,211 messages since the last backup. Its limits do not explain the loss",
    cure:
      "Restore the lost messages with `relight undo APP/ORDERS --repository s3://backups/nats --context app`. " +
      "If the change was intentional, clear the alarm with `relight release APP/ORDERS --repository s3://backups/nats --context app`.",
    actions: [
      action("recover", "APP", suggested`relight undo APP/ORDERS --repository s3://backups/nats --context app`),
      action("accept", "APP", suggested`relight release APP/ORDERS --repository s3://backups/nats --context app`),
    ],
  },
  {
    id: "no-backup PAYMENTS",
    kind: "stream-not-backed-up",
    account: "APP",
    stream: "PAYMENTS",
    since: ago(hour),
    until: null,
    state: "wrong",
    text: "APP/PAYMENTS has not been backed up since 2026-12-18 03:10:00 UTC, which exceeds the RPO of 15 minutes",
    cure: "Check the stream's health with: relight cluster status",
  },
  {
    id: "no-drill",
    kind: "no-drill",
    account: null,
    stream: null,
    since: ago(3 * day),
    until: null,
    state: "late",
    text: "no restore drill of APP/TELEMETRY has succeeded in the last 14 days",
    cure: "Make sure the agent is running, and check its logs.",
  },
];

export function troubledOverview(): OverviewDocument {
  const own: Readonly<Record<string, Partial<StreamRow>>> = {
    ORDERS: {
      state: "wrong",
      note: "data loss",
      messages: 312,
      trend: [38, 40, 41, 43, 44, 46, 47, 48, 48, 0, 0, 1],
    },
    PAYMENTS: { state: "wrong", note: "backup overdue", lossMs: 74 * minute },
    TELEMETRY: { state: "late", provenAt: null, restoreMs: null, messages: 81_204_331 },
    RETURNS: { vanishedAt: ago(40 * day), note: "deleted", lossMs: 0 },
  };
  const streams = streamRows(20).map((row) => (own[row.stream] ? streamRow(row.stream, own[row.stream]) : row));
  return overviewDocument([...streams, streamRow("ORDERS", { account: "TEST" })], {
    state: "wrong",
    alarms,
    headline: ["Data loss in ORDERS.", "18 streams are protected."],
  });
}

export function streamDocument(row: StreamRow): StreamDocument {
  const backups = Array.from({ length: 400 }, (_, index): BackupPoint => {
    const purged = index >= 260 ? 31_000 : 0;
    const messages = Math.round(12_000 + index * 130 + 900 * Math.sin(index / 9)) - purged;
    const at = ago((400 - index) * 20 * minute);
    return { at, snapshot: at, messages, lastSequence: 12_000 + index * 140 };
  });
  return {
    row,
    consumers: [{ name: "billing", filters: ["orders.>"], ackFloor: 48_000, unacknowledged: 11, undelivered: 200 }],
    lostConsumers: [],
    kind: "stream",
    retention: "limits",
    supportsTail: true,
    backups,
    events: [
      { at: ago(5.2 * day), kind: "drill", text: "all restored data matches the backup" },
      { at: ago(3 * day), kind: "failed", text: "the stream has no leader" },
      {
        at: backups[260]?.at ?? "",
        before: backups[259]?.at,
        kind: "purge",
        text: "30,871 messages removed since the previous backup",
      },
      { at: ago(1.5 * day), kind: "restored", text: "30,871 messages merged (46,002 in the stream afterwards)" },
      { at: ago(day), kind: "drill", text: "all restored data matches the backup" },
    ],
  };
}

function payloadText(index: number): string | null {
  // A payload must never become part of the page.
  if (index === 1) return "<img src=x onerror=alert(1)>";
  return index === 4 ? null : `{"order":${48_211 - index},"total":"${index * 7}.90 EUR"}`;
}

export const messagesDocument = (): MessagesDocument => ({
  warnings: [],
  at: ago(2 * minute),
  next: 48_191,
  messages: Array.from({ length: 20 }, (_, index) => ({
    id: `${48_211 - index}@2026-12-18T03:10:00.000000000Z`,
    sequence: 48_211 - index,
    time: ago((3 + index) * minute),
    subject: `orders.${index % 3 === 0 ? "paid" : "new"}`,
    name: null,
    bytes: 148 + index,
    headers: [["Nats-Msg-Id", `order-${48_211 - index}`]] as const,
    text: payloadText(index),
    base64: payloadText(index) === null ? "CJYBEgNhYmM=" : null,
    cutAt: null,
  })),
});

export const restorePlan: RestorePlanDocument = {
  target: ["Target: account APP"],
  steps: [
    "Create ORDERS_RESTORED in account APP, with 3 replicas, and restore 48,211 messages",
    "Verify the restored stream against the backup",
  ],
  warnings: [
    'Differs from the backup: the restored stream has no subjects, because they would overlap with stream "ORDERS". It will receive no new messages.',
  ],
  refusals: [],
  command: "relight restore latest APP/ORDERS --at 2026-12-18T14:32:10Z --as ORDERS_RESTORED -r s3://backups/nats",
  plan: "4c1f",
  confirm: "ORDERS_RESTORED",
};

export const undoPlan: RestorePlanDocument = {
  found: ["ORDERS lost messages after the backup at 2026-12-18 03:10:00 UTC."],
  steps: ["48,211 messages will be restored (sequences 1 to 48,211)."],
  warnings: ["Publishes will be rejected for about 2 s, and consumers will wait."],
  refusals: [],
  plan: "77aa",
  confirm: "ORDERS",
  command: "relight undo APP/ORDERS --repository s3://backups/nats --context app",
};

export const restoreJob: JobDocument = {
  id: "7",
  user: "alice",
  startedAt: "2027-01-04T10:00:00.000Z",
  what: "Restore ORDERS as ORDERS_RESTORED",
  state: "running",
  text: "12,000 of 48,211 messages",
  hint: "",
  steps: [
    { text: "Create ORDERS_RESTORED", state: "done", note: "" },
    { text: "Restore 48,211 messages", state: "running", note: "" },
    { text: "Verify the restored stream against the backup", state: "planned", note: "" },
  ],
};

export const clusterDocument: ClusterDocument = {
  summary: "Waiting for the cluster. No step can run yet.",
  findings: [
    {
      severity: "wrong",
      text: "Some streams are not accepting messages.",
      evidence: "APP/AUDIT: stored only on unreachable server n3",
      cure: "Start n3. If n3 is permanently lost, restore the stream from its last backup.",
    },
    {
      severity: "late",
      text: "Some streams are under-replicated.",
      evidence: "APP/ORDERS: n3 is down; APP/PAYMENTS: n3 is down; APP/CARTS: n3 is down; and 9 more",
      cure: "Restart n3, or add a replacement server.",
    },
  ],
  servers: [
    { name: "n1", state: "safe", version: "2.15.3", text: "online, meta leader" },
    { name: "n2", state: "safe", version: "2.15.3", text: "online" },
    { name: "n3", state: "wrong", version: "2.15.3", text: "unreachable" },
    { name: "n4", state: "safe", version: "2.15.3", text: "online" },
  ],
  streams: [
    {
      name: "APP/AUDIT",
      state: "wrong",
      text: "stored only on unreachable server n3",
      replicas: [{ server: "n3", role: "down" }],
    },
    ...["ORDERS", "PAYMENTS", "CARTS"].map((name) => ({
      name: `APP/${name}`,
      state: "late" as const,
      text: "n3 is down",
      replicas: [
        { server: "n1", role: "leader" },
        { server: "n2", role: "replica" },
        { server: "n3", role: "down" },
      ] as const,
    })),
  ],
  advice: {
    cause: "n3 is unreachable",
    losses: [
      "APP/AUDIT is stored only on n3. If the disk is lost, any messages newer than the last backup will be lost.",
    ],
    steps: [
      "Restart n3. If its disk is intact, no other step is needed.",
      "If the disk is lost or the server fails to start, move the store directory aside and restart under the same name.",
      "Then continue on this page, which refreshes automatically.",
    ],
    work: null,
    otherwise: null,
  },
  steps: [
    { text: "Wait for n3", state: "planned", note: "n3 has been unreachable for 4 minutes and may still rejoin" },
  ],
  command: "relight cluster apply --system-context sys",
  plan: null,
  confirm: [],
};

/** The same, with n3 treated as permanently lost. */
export const clusterWithoutServer: ClusterDocument = {
  ...clusterDocument,
  summary: "The plan has 3 steps. Step 1 is ready to run.",
  advice: {
    cause: "n3 is permanently lost",
    losses: [],
    steps: ["Make sure n3 cannot restart with the old store directory."],
    work: "The recovery will remove n3 and restore 1 stream from backup.",
    otherwise: null,
  },
  steps: [
    { text: "Remove n3 from the cluster", state: "planned", note: "its replicas will move to n4" },
    { text: "Delete the empty placeholder stream APP/AUDIT", state: "planned", note: "" },
    { text: "Restore APP/AUDIT from the backup at 2026-12-18 14:30:00 UTC", state: "planned", note: "1,999 messages" },
  ],
  command: "relight cluster apply --system-context sys --gone n3",
  plan: "9a",
  confirm: ["n3"],
};

export const recoveryJob: JobDocument = {
  id: "8",
  user: "alice",
  startedAt: "2027-01-04T10:00:00.000Z",
  what: "Cluster recovery",
  state: "running",
  text: "waiting for replicas to catch up",
  hint: "",
  steps: clusterWithoutServer.steps.map((step, index) => ({ ...step, state: index === 0 ? "running" : "planned" })),
};

export const drills: readonly DrillDocument[] = Array.from({ length: 8 }, (_, index) => {
  const passed = index !== 2;
  return {
    id: `d${index}`,
    at: ago((1 + index * 7) * day),
    passed,
    streams: 20,
    messages: 2_404_118 - index * 80_412,
    totalMs: 372_000 - index * 9_000,
    serverVersion: "2.15.3",
    phases: [
      { name: "Restore", ms: 214_000 },
      { name: "Kill and restart the server", ms: 4_100 },
      { name: "Compare every message and consumer", ms: 121_000 },
    ],
    results: names.map((stream, place) => {
      const isSame = passed || place !== 3;
      const text = isSame ? "identical" : "12 messages are missing, starting at sequence 4,711";
      return { stream: `APP/${stream}`, messages: 120_206, text, passed: isSame };
    }),
    signature: "k1-7f3a9c42e0b15d86 5b1e0c9d27f4a8336e1d90b7c2f5a4e18d3b6c7f902e4a5d",
  };
});
