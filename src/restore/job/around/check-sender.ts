import { ignoring } from "../../../errors.ts";
import { SubjectMap, type SubjectRule } from "../../../formats/subjects/subject-map.ts";
import { SubjectPattern, subjectsOverlap } from "../../../formats/subjects/subject-pattern.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { findMessage } from "../../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../../jetstream/capture/last-stored-by.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { republishOf } from "../../../jetstream/republish-of.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { type Findings, joinFindings } from "../../plan/fault.ts";
import { republishingInto } from "../../plan/receiving-streams.ts";

/** From when until when a stream refused publishers, in ms since 1970. */
export interface Blocked {
  readonly from: number;
  readonly until: number;
}

interface Sender {
  readonly config: StreamConfig;
  /** Its last sequence before the block. Undefined if a killed run has made the block. */
  readonly after: number | undefined;
}

/** For the time that the block and its end take to reach every server. */
const marginMs = 500;

/**
 * Whether a stream has republished into the restored one while that was away. Its publishers got no error, so none of
 * them sends again. Never throws.
 */
export async function checkSender(
  context: Context,
  api: JetStreamApi,
  { config, after: before }: Sender,
  { restored, blocked }: { readonly restored: StreamConfig; readonly blocked: Blocked | undefined },
): Promise<Partial<Findings>> {
  const askedAt = clockOf(context).now();
  const info = await api.findStream(config.name).catch(ignoring());
  const unknown = { notes: [`cannot check whether "${config.name}" republished messages during the restore`] };
  if (!info) return unknown;
  // By the sender's clock. Servers before 2.10 tell no time.
  const told = Date.parse(String(info.ts));
  const from = (blocked?.from ?? Number.NaN) + told - clockOf(context).now() - marginMs;
  const until = (blocked?.until ?? Number.NaN) + told - askedAt + marginMs;
  if (Date.parse(info.state.last_ts) < from) return {};
  if (before === undefined && Number.isNaN(from)) return unknown;
  const whole = { after: before ?? 0, last: info.state.last_seq };
  const range = from < until ? await narrowed(api, info, whole, { from, until }).catch(() => whole) : whole;
  const { after, last } = range;
  const hasSent = await hasRepublished(api, info, range, restored.subjects ?? []).catch(ignoring());
  if (!hasSent) return hasSent === undefined ? unknown : {};
  const text = `"${restored.name}" was blocked and missed messages that "${config.name}" republished`;
  const hint = `Check sequences ${after + 1} to ${last} of "${config.name}" for the missed messages. Some messages in that range may have arrived.`;
  return { faults: [{ text, hint }] };
}

/**
 * The same for each stream that republishes into one which a killed run has left blocked or missing. `since`: when that run
 * began, in ms since 1970. Never throws.
 */
export async function checkSendersSince(
  context: Context,
  api: JetStreamApi,
  opened: StreamInfo,
  since: number,
): Promise<Findings> {
  const swapped = { restored: opened.config, blocked: { from: since, until: clockOf(context).now() } };
  const streams = (await api.streams().catch(ignoring()))?.streams;
  if (!streams)
    return {
      faults: [],
      notes: ["cannot check whether other streams republish to this stream: failed to list streams"],
    };
  const senders = republishingInto(opened, streams).map(({ config }) => ({ config, after: undefined }));
  return joinFindings(await Promise.all(senders.map((one) => checkSender(context, api, one, swapped))));
}

interface Range {
  readonly after: number;
  readonly last: number;
}

/** Leaves out the sequences that are known to be from before or after a time. Throws what reading throws. */
async function narrowed(api: JetStreamApi, info: StreamInfo, whole: Range, time: { from: number; until: number }) {
  const after = Math.max(whole.after, await lastStoredBy(api, info, time.from));
  const seq = Math.max(after, await lastStoredBy(api, info, time.until)) + 1;
  const later = await findMessage(api, info, { seq, next_by_subj: ">" });
  return { after, last: later ? Math.min(whole.last, later.seq - 1) : whole.last };
}

const maxRead = 1_000;

/** Whether one of these messages went to one of `subjects`. Undefined if some are gone, or they are too many to read. */
async function hasRepublished(
  api: JetStreamApi,
  sender: StreamInfo,
  { after, last }: Range,
  subjects: readonly string[],
): Promise<boolean | undefined> {
  if (last <= after) return false;
  if (sendsAll(sender.config, subjects)) return true;
  const { src, dest = ">" } = republishOf(sender.config);
  const source = new SubjectPattern(src || ">");
  let count = 0;
  for (let seq = after + 1; seq <= last && count < maxRead; count++) {
    const found = await findMessage(api, sender, { seq, next_by_subj: ">" });
    if (found?.subject === undefined || found.seq > last) break;
    const target = renamed({ from: source.text, to: dest }, found.subject);
    if (source.covers(found.subject) && (!target || subjects.some((one) => subjectsOverlap(one, target)))) return true;
    seq = found.seq + 1;
  }
  return count === last - after ? false : undefined;
}

/** Whether every message of a stream is republished to one of `subjects`. Pure. */
function sendsAll(sender: StreamConfig, subjects: readonly string[]): boolean {
  const { src, dest = ">" } = republishOf(sender);
  return (sender.subjects ?? [">"]).every((own) => {
    const target = renamed({ from: src || ">", to: dest }, own);
    return target !== undefined && subjects.some((one) => new SubjectPattern(one).covers(target));
  });
}

/** Undefined for a function that only the server knows, such as a partition. Pure. */
function renamed(rule: SubjectRule, subject: string): string | undefined {
  if (/\{\{(?!\s*wildcard)/i.test(rule.to)) return undefined;
  try {
    return new SubjectMap([rule]).rename(subject);
  } catch {
    return undefined;
  }
}
