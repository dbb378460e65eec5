import { ignoring } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { type FoundMessage, findMessage } from "../../../jetstream/capture/find-message.ts";
import { describeCorruptMirror, isCorruptMirror } from "../../../jetstream/copies/corrupt-mirror.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { until } from "../../../system/until.ts";
import { shortNameList } from "../../../text/text.ts";
import type { Fault, Findings } from "../../plan/fault.ts";
import { copyName, type LiveCopy } from "../../plan/live-copies.ts";

/** How long a job still waits for copies, for all its streams together. */
export interface CopyPatience {
  leftMs: number;
}

/** What a copy says of one origin. */
interface Link {
  readonly name?: string;
  readonly lag?: number;
  /** Since it last heard from the origin, in ns. Negative: never. */
  readonly active?: number;
  readonly error?: unknown;
}

/** Whether each copy is moving again. One that is not seen to, and not known to be stuck, is unknown. Never throws. */
export async function checkCopies(
  context: Context,
  api: JetStreamApi,
  origin: StreamInfo,
  copies: readonly Pick<LiveCopy, "info" | "home">[],
  patience: CopyPatience,
): Promise<Findings> {
  const clock = clockOf(context);
  const began = clock.monotonic();
  const waiting = new Map(copies.map((copy) => [copyName(copy), copy]));
  const mirrors = new Map<string, Mirror>();
  const faults: Fault[] = [];
  const look = async (): Promise<boolean> => {
    for (const [name, { info, home }] of waiting) {
      const copyApi = home?.api ?? api;
      const copy = await copyApi.findStream(info.config.name).then((found) => found ?? null, ignoring());
      // A restore of all accounts deletes the copies in other accounts that a later step restores.
      if (copy === null && !home)
        faults.push({
          text: `mirror or sourcing stream "${name}" no longer exists`,
          hint: "Restore the missing stream, unless it was deleted intentionally.",
        });
      if (copy === null || (copy && isMoving(copy, origin, clock.monotonic() - began))) waiting.delete(name);
      if (copy?.config.mirror) mirrors.set(name, { name, info: copy, api: copyApi });
    }
    return waiting.size === 0;
  };
  await until(uncancelled(context), { withinMs: Math.max(0, patience.leftMs), everyMs: 100 }, look);
  patience.leftMs -= clock.monotonic() - began;
  for (const mirror of mirrors.values()) {
    const fault = await whyStuck(api, origin, mirror).catch(ignoring());
    if (fault) faults.push(fault);
    if (fault) waiting.delete(mirror.name);
  }
  const [first] = waiting.values();
  if (!first) return { faults, notes: [] };
  const names = shortNameList([...waiting.keys()].map((name) => `"${name}"`));
  const where = first.home ? ` in account ${first.home.account}` : "";
  const see = shellCommand`nats stream info ${first.info.config.name}`;
  const note = `cannot confirm yet that ${names} resumed copying, which can take 2 minutes. Check${where} with: ${see}`;
  return { faults, notes: [note] };
}

/** A copy moves if it has heard from the origin since that was changed, and lacks nothing. Pure. */
function isMoving({ config, mirror, sources, state }: StreamInfo, origin: StreamInfo, sinceMs: number): boolean {
  const links = ([mirror ?? sources ?? []].flat() as readonly Link[]).filter(({ name }) => name === origin.config.name);
  const hasHeard = ({ active = -1, lag = 0, error }: Link): boolean =>
    !error && lag === 0 && active >= 0 && active / 1e6 <= sinceMs;
  const hasAll = !config.mirror?.filter_subject && !config.mirror?.subject_transforms && origin.state.messages > 0;
  const isBehind = config.mirror !== undefined && hasAll && state.last_seq < origin.state.last_seq;
  return links.length > 0 && links.every(hasHeard) && !isBehind;
}

const createAgainHint = (mirror: string): string =>
  `Make sure that the origin or a backup contains all messages you need, then recreate the mirror. To inspect the mirror: ${shellCommand`nats stream info ${mirror}`}`;

interface Mirror {
  /** For the operator: see `copyName`. */
  readonly name: string;
  readonly info: StreamInfo;
  /** Of the mirror's account. */
  readonly api: JetStreamApi;
}

/** Only what cannot pass by itself. Throws what the API throws. */
async function whyStuck(api: JetStreamApi, earlier: StreamInfo, mirror: Mirror): Promise<Fault | undefined> {
  const { config, state } = mirror.info;
  const origin = await api.streamInfo(earlier.config.name);
  if (isCorruptMirror(mirror.info)) return describeCorruptMirror(config.name, mirror.name);
  if (state.last_seq > origin.state.last_seq) {
    return {
      text: `mirror "${mirror.name}" is ahead of its origin and will skip messages up to sequence ${state.last_seq}`,
      hint: createAgainHint(config.name),
    };
  }
  if (!versionRules(mirror.api.hostVersion).mirrorTestsExpectations) return undefined;
  const transforms = (config.mirror?.subject_transforms ?? []) as readonly { readonly src?: string }[];
  const filters = transforms.length > 0 ? transforms.map(({ src }) => src) : [config.mirror?.filter_subject];
  const firsts = await Array.fromAsync(filters, (filter) =>
    findMessage(api, origin, { seq: state.last_seq + 1, next_by_subj: String(filter || ">") }),
  );
  const [next] = firsts.filter((one) => one !== undefined).sort((a, b) => a.seq - b.seq);
  const header = next && (await unmetExpectation(mirror.api, mirror.info, next));
  if (!header) return undefined;
  return {
    text: `mirror "${mirror.name}" is stuck at message ${next.seq}, which has the header ${header}`,
    hint: "Upgrade the mirror's servers to 2.11.5 or newer.",
  };
}

/** The header of a message for which a mirror refuses it. Throws what the API throws. */
async function unmetExpectation(
  api: JetStreamApi,
  mirror: StreamInfo,
  next: FoundMessage,
): Promise<string | undefined> {
  const expected = (name: string): string | undefined =>
    new RegExp(`\\r\\n${name}: *([^\\r]*)`).exec(next.headers)?.[1];
  const stream = "Nats-Expected-Stream";
  const revision = "Nats-Expected-Last-Subject-Sequence";
  if ((expected(stream) ?? mirror.config.name) !== mirror.config.name) return stream;
  // With a transform, the mirror has the key under another subject.
  if (expected(revision) === undefined || mirror.config.mirror?.subject_transforms) return undefined;
  // Any message from that revision on shows that the mirror has it, or has taken the next one by now.
  const wanted = Number(expected(revision));
  const own = await findMessage(api, mirror, { seq: Math.max(1, wanted), next_by_subj: next.subject ?? ">" });
  return (wanted > 0 ? own === undefined : own !== undefined && own.seq < next.seq) ? revision : undefined;
}

/** Names the mirrors that were ahead of a bucket until its undo. They look healthy now, but have skipped writes. Pure. */
export function checkOvertaken(before: StreamInfo, now: StreamInfo, copies: readonly StreamInfo[]): Partial<Findings> {
  // The two were not read in one moment, so the time of the mirror's last message has to show it too.
  const wasAhead = ({ config, state }: StreamInfo): boolean =>
    config.mirror !== undefined &&
    state.last_seq > before.state.last_seq &&
    state.last_seq <= now.state.last_seq &&
    Date.parse(state.last_ts) < Math.max(Date.parse(before.state.last_ts), Date.parse(before.created));
  const faults = copies.filter(wasAhead).map(({ config: { name }, state }) => ({
    text: `mirror "${name}" was ahead of its origin and skipped the restored messages up to sequence ${state.last_seq}`,
    hint: createAgainHint(name),
  }));
  return { faults };
}
