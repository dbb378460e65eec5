import { ignoring } from "../../errors.ts";
import { SubjectMap, type SubjectRule } from "../../formats/subjects/subject-map.ts";
import { SubjectPattern, subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../jetstream/capture/last-stored-by.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { republishOf } from "../../jetstream/republish-of.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { ExecutedRestore } from "../execute-restore.ts";
import type { Findings } from "../plan/fault.ts";

/** For the time that the block and its end take to reach every server. */
const marginMs = 500;

/**
 * Whether a stream has republished into the restored one while that was away. Its publishers got no error, so none of
 * them sends again. `before`: the sender before the restore. Never throws.
 */
export async function checkSender(
  context: Context,
  api: JetStreamApi,
  before: StreamInfo,
  { plan, blocked }: Pick<ExecutedRestore, "plan" | "blocked">,
): Promise<Partial<Findings>> {
  const { config } = before;
  const askedAt = clockOf(context).now();
  const info = await api.findStream(config.name).catch(ignoring());
  const unknown = { notes: [`it is unknown whether "${config.name}" has republished anything meanwhile`] };
  if (!info) return unknown;
  // By the sender's clock. Servers before 2.10 tell no time.
  const told = Date.parse(String(info.ts));
  const from = (blocked?.from ?? Number.NaN) + told - clockOf(context).now() - marginMs;
  const until = (blocked?.until ?? Number.NaN) + told - askedAt + marginMs;
  if (Date.parse(info.state.last_ts) < from) return {};
  let [after, last] = [before.state.last_seq, info.state.last_seq];
  // Only a stream that keeps its messages shows when they came, and which of them were republished.
  const { first_seq, num_deleted } = info.state;
  const keepsMessages = first_seq <= after + 1 && !(removesAcknowledged(config) && num_deleted);
  if (keepsMessages && from < until) {
    const storedBy = (ms: number): Promise<number> => lastStoredBy(api, info, ms);
    [after, last] = await Promise.all([storedBy(from), storedBy(until)]).catch(() => [after, last] as const);
  }
  if (last <= after) return {};
  const range = { after, last, subjects: plan.config.subjects ?? [] };
  const hasSent = keepsMessages
    ? await hasRepublished(api, info, range).catch(ignoring())
    : sendsAll(config, range.subjects) || undefined;
  if (!hasSent) return hasSent === undefined ? unknown : {};
  const text = `"${plan.stream}" lacks what "${config.name}" has republished while it was blocked`;
  const hint = `Look for those in "${config.name}", among the sequences ${after + 1} to ${last}. Some of them may have arrived.`;
  return { faults: [{ text, hint }] };
}

const mostRead = 1_000;

/** Whether one of these messages went to one of `subjects`. Undefined if they are too many to read. */
async function hasRepublished(
  api: JetStreamApi,
  sender: StreamInfo,
  { after, last, subjects }: { readonly after: number; readonly last: number; readonly subjects: readonly string[] },
): Promise<boolean | undefined> {
  const { src, dest = ">" } = republishOf(sender.config);
  const from = src || ">";
  for (let [seq, count] = [after + 1, 0]; count < mostRead; count++) {
    const found = await findMessage(api, sender, { seq, next_by_subj: from });
    if (found === undefined || found.seq > last) return false;
    const target = found.subject && renamed({ from, to: dest }, found.subject);
    if (!target || subjects.some((one) => subjectsOverlap(one, target))) return true;
    seq = found.seq + 1;
  }
  return undefined;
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
