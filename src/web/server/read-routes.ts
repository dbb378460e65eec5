import type { PageAgent } from "../../agent/agent-host.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { parseMessageId } from "../../formats/message-id.ts";
import { readPeriodReport } from "../../maintenance/report/read-report.ts";
import { renderReportHtml } from "../../maintenance/report/report-html.ts";
import { minuteText } from "../../maintenance/report/report-words.ts";
import { readRecordedPolicy } from "../../maintenance/retention/recorded-policy.ts";
import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import { signatureOf } from "../../repository/reports/report-signature.ts";
import { followedBelowMs, strictestLossMs } from "../../repository/reports/targets.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { formerPositionsInBackup } from "../../restore/choose/former-positions.ts";
import type { FoundMessage } from "../../source/find-message.ts";
import { findStreams } from "../../source/select-streams.ts";
import { requireMoment } from "../../time/moment.ts";
import type { AccessSettings } from "./access/access-settings.ts";
import { certificateWarning } from "./access/certificate-expiry.ts";
import type { ActivityDocument } from "./activity/activity-log.ts";
import { activityKinds } from "./activity/outcomes.ts";
import type {
  AgentDocument,
  BackupsDocument,
  DrillDocument,
  DrillsDocument,
  MessageDocument,
  MessagesDocument,
  OverviewDocument,
  SessionDocument,
  StreamDocument,
  StreamsAtDocument,
  ValuesDocument,
} from "./api.ts";
import { drillDocument, drillRow } from "./documents/drills-document.ts";
import { messagesDocument } from "./documents/messages-document.ts";
import { messageDownload, openedMessageDocument, requireMessage } from "./documents/opened-message.ts";
import { findReleased, releasedStreams, streamsAt } from "./documents/past-streams.ts";
import { type RetentionDocument, retentionDocument } from "./documents/retention-document.ts";
import {
  agentSettingsDocument,
  recordedSettingsDocument,
  type SettingsDocument,
} from "./documents/settings-document.ts";
import { startAgentHint, stoppedAgent } from "./documents/stopped-agent.ts";
import { streamDocument } from "./documents/stream-document.ts";
import { valuesDocument } from "./documents/values-document.ts";
import { Download } from "./http/respond.ts";
import type { Route } from "./http/routes.ts";
import type { PageView } from "./page-view.ts";
import type { Services } from "./services.ts";

/** A request for a document. */
export interface Ask {
  readonly services: Services;
  /** Undefined: no agent serves the page. */
  readonly work: PageAgent["work"] | undefined;
  readonly settings: AgentSettings | undefined;
  readonly access: AccessSettings;
  readonly words: readonly string[];
  readonly query: URLSearchParams;
  readonly session: SessionDocument;
  readonly body: Readonly<Record<string, unknown>>;
  readonly view: PageView;
  readonly signal: AbortSignal;
}

const maxMessages = 200;

/** What only reads. */
export const readRoutes: readonly Route<(ask: Ask) => Promise<unknown>>[] = [
  { method: "GET", path: "/api/overview", answer: overview },
  { method: "GET", path: "/api/streams/:account/:stream", answer: stream },
  { method: "GET", path: "/api/streams/:account/:stream/messages", answer: messages },
  { method: "GET", path: "/api/streams/:account/:stream/message", answer: message },
  { method: "GET", path: "/api/streams/:account/:stream/values", answer: values },
  { method: "GET", path: "/api/streams/:account/:stream/download", answer: download },
  { method: "GET", path: "/api/streams/:account/:stream/retention", answer: retention },
  { method: "GET", path: "/api/activity", answer: activity },
  { method: "GET", path: "/api/report", answer: report },
  { method: "GET", path: "/api/settings", answer: effectiveSettings },
  { method: "GET", path: "/api/backups", answer: backups },
  { method: "GET", path: "/api/backups/streams", answer: backedUpStreams },
  { method: "GET", path: "/api/agent", answer: agentDocument },
  { method: "GET", path: "/api/drills", answer: drills },
  { method: "GET", path: "/api/drills/:id", answer: drill },
];

async function overview({ session, view, access, work }: Ask): Promise<OverviewDocument> {
  await view.refresh();
  const stored = { ...session, ...view.overview(), site: view.repository.site?.name, storedBytes: view.storedBytes };
  const document = work ? stored : await withStoppedAgent(stored, view);
  const warning = certificateWarning(access, view.now.getTime());
  if (!warning) return document;
  return { ...document, notices: [...document.notices, { title: "The TLS certificate needs renewal.", ...warning }] };
}

/** A page that no agent serves outlives the agent, so it reads the lease as `relight status` does. */
async function withStoppedAgent(document: OverviewDocument, view: PageView): Promise<OverviewDocument> {
  const { facts, now, repository } = view;
  if (document.trouble || facts.standing?.retired || !facts.newest.targets) return document;
  const lease = await new LeaseObjects(repository.store).lastHeld(now).catch(ignoring());
  const stopped = stoppedAgent(lease, facts, document.alarms);
  if (!stopped) return document;
  const notices = [{ title: stopped.notice, hint: startAgentHint }, ...document.notices];
  return { ...document, alarms: stopped.alarms, notices };
}

async function retention({ words: [account = "", name = ""], view }: Ask): Promise<RetentionDocument> {
  await view.repository.checkPlace();
  return await retentionDocument(view.repository, { account, stream: name }, view.now);
}

async function activity({ query, view }: Ask): Promise<ActivityDocument> {
  const kind = activityKinds.find((candidate) => candidate === query.get("kind"));
  if (query.has("kind") && !kind) {
    throw new RelightError("USAGE", `invalid value "${query.get("kind")}" for "kind"`, {
      hint: `Use one of: ${activityKinds.join(", ")}.`,
    });
  }
  await view.repository.checkPlace();
  return await view.activity.list({ kind, before: query.get("before") ?? undefined }, view.failures);
}

/** The file of `relight report --html`. */
async function report({ query, view }: Ask): Promise<Download> {
  const { repository } = view;
  await view.refresh();
  const [since, until] = ["since", "until"].map((name) => {
    const typed = query.get(name);
    return typed ? requireMoment(typed).time : undefined;
  });
  if (since && since >= (until ?? view.now)) throw new RelightError("USAGE", "the period must start before it ends");
  const result = await readPeriodReport(repository, { since, until, fileTargets: view.facts.fileTargets });
  const content = renderReportHtml(result, { names: await readAccountNames(repository), tool: "the Relight web UI" });
  const dates = [result.from, result.until].map((time) => minuteText(time).slice(0, 10));
  return new Download(`relight-report-${dates.join("-to-")}.html`, [Buffer.from(content)]);
}

async function effectiveSettings({ settings, view }: Ask): Promise<SettingsDocument> {
  if (settings) return agentSettingsDocument(settings, view.now);
  await view.refresh();
  return recordedSettingsDocument(view.facts.newest.targets?.content, await readRecordedPolicy(view.repository));
}

async function stream({ words: [account = "", name = ""], view }: Ask): Promise<StreamDocument> {
  await view.refresh();
  const key = keyOf({ account, stream: name });
  const current = view.overview().streams.find((one) => keyOf(one) === key);
  if (!current) await view.refreshHistories();
  const released = current ? undefined : await findReleased(view, key);
  const row = current ?? released?.row;
  const entry =
    released?.entry ?? view.facts.followed?.streams.get(key) ?? view.facts.streams.find((one) => keyOf(one) === key);
  if (!row || !entry) throw new RelightError("STREAM_NOT_FOUND", `stream ${key} not found in the repository`);
  const { histories, drills, facts, repository } = view;
  const record = await repository.readRecord(entry.record);
  const targets = facts.newest.targets?.content;
  // An agent follows only the streams with a strict target.
  const isLeftOut = targets && strictestLossMs(targets) < followedBelowMs && row.target.loseAtMostMs >= followedBelowMs;
  const restores = await readRestores(repository);
  return streamDocument({
    row: record.followed ? { ...row, bytes: record.state.bytes } : row,
    record,
    isReleased: released !== undefined,
    points: histories.pointsOf(key),
    unexpected: histories.unexpected,
    losses: facts.streams.find((stream) => keyOf(stream) === key)?.losses,
    drills: await drills.list(),
    restores,
    former: await formerPositionsInBackup(repository, entry, restores),
    momentsSince: isLeftOut && !record.followed ? undefined : facts.followed?.since,
    alarms: [...(await view.alarms.list()), ...(facts.newest.alarms?.content.lasting ?? [])],
  });
}

async function messages({ words, query, view, signal }: Ask): Promise<MessagesDocument> {
  const number = (name: string, usual: number): number => {
    const value = Number(query.get(name) ?? usual);
    if (Number.isSafeInteger(value) && value > 0) return value;
    throw new RelightError("USAGE", `invalid value "${query.get(name)}" for "${name}": expected a number`);
  };
  const typed = query.get("at");
  const at = typed === null ? undefined : requireMoment(typed).time;
  await view.repository.checkPlace();
  return await messagesDocument(view.repository, {
    stream: words.join("/"),
    at,
    signal,
    subject: query.get("subject") ?? undefined,
    before: number("before", Number.MAX_SAFE_INTEGER),
    limit: Math.min(number("limit", 50), maxMessages),
  });
}

function required(query: URLSearchParams, name: string): string {
  const value = query.get(name);
  if (!value) throw new RelightError("USAGE", `missing required parameter "${name}"`);
  return value;
}

async function values({ words, query, view, signal }: Ask): Promise<ValuesDocument> {
  const wanted = { stream: words.join("/"), name: required(query, "name"), signal };
  await view.refreshHistories();
  return await valuesDocument(view.repository, wanted, view.histories.pointsOf(wanted.stream));
}

async function requestedMessage({ words, query, view, signal }: Ask): Promise<FoundMessage> {
  const id = parseMessageId(required(query, "id"));
  await view.repository.checkPlace();
  const key = words.join("/");
  const selection = { snapshot: "latest", streams: [key] };
  const states = await findStreams(view.repository, selection).catch(ignoring("STREAM_NOT_FOUND"));
  const last = states?.[0] ?? (await findReleased(view, key));
  if (!last) throw new RelightError("STREAM_NOT_FOUND", `stream ${key} not found in the repository`);
  return await requireMessage({ signal }, view.repository, last.entry, id);
}

async function message(ask: Ask): Promise<MessageDocument> {
  return openedMessageDocument(await requestedMessage(ask));
}

async function download(ask: Ask): Promise<Download> {
  return messageDownload({ signal: ask.signal }, await requestedMessage(ask));
}

async function backups({ query, view }: Ask): Promise<BackupsDocument> {
  const before = query.get("before");
  // A folder that has gone would list as empty.
  await view.repository.checkPlace();
  const list = await view.backups.list(before === null ? undefined : requireMoment(before).time);
  await view.refresh();
  return { ...list, released: releasedStreams(view) };
}

async function backedUpStreams({ query, view }: Ask): Promise<StreamsAtDocument> {
  const { time } = requireMoment(query.get("at") ?? "");
  await view.refresh();
  return await streamsAt(view, time);
}

/** Whoever may change anything may make a backup first. */
export const mayBackUp = ({ allow }: SessionDocument): boolean => allow.length > 0;

export async function agentDocument({ work, session, view }: Ask): Promise<AgentDocument> {
  // Only the repository tells what other shards do.
  if (view.facts.shards) await view.refresh();
  return { isAgent: work !== undefined, mayBackUp: mayBackUp(session), backups: work?.()?.backups ?? null };
}

async function drills({ view }: Ask): Promise<DrillsDocument> {
  await view.repository.checkPlace();
  return { drills: (await view.drills.list()).map(drillRow) };
}

async function drill({ words: [id = ""], view }: Ask): Promise<DrillDocument> {
  const found = await view.drills.find(id);
  if (!found) throw new RelightError("OBJECT_MISSING", `drill report ${id} not found in the repository`);
  return { ...drillDocument(found), signature: signatureOf(view.repository, found) };
}
