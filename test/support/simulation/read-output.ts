import type { Announcement } from "./oracle/stream-ledger.ts";
import type { Ran } from "./relight.ts";

/** The commands in a text, or in any string of a JSON value, as arguments. Those with a placeholder are left out. */
export function printedCommands(output: unknown): string[][] {
  if (typeof output === "object" && output !== null) return Object.values(output).flatMap(printedCommands);
  if (typeof output !== "string") return [];
  // A command is in backticks, or it ends its sentence.
  const commands = Array.from(
    output.matchAll(/(?:^|[`\s])relight ((?:[^`\n.]|\.(?=[^\s`]))+)/g),
    ([, command = ""]) => command,
  );
  const words = (command: string): string[] =>
    (command.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'(.*)'$/, "$1"));
  return commands.filter((command) => !command.includes("<")).map(words);
}

/** The fields that are read of a plan in the JSON of `restore` and `undo`. */
interface Plan {
  readonly stream: string;
  readonly action: string;
  readonly target?: { readonly account: string | null };
  readonly changes: readonly string[];
  readonly warnings: readonly string[];
  readonly expected: { readonly messages: number };
  readonly redeliveries?: readonly { readonly consumer: string; readonly atMost: number }[];
  readonly keys?: object;
  readonly merge?: {
    readonly returning: { readonly messages: number };
    readonly consumers: readonly { readonly name: string; readonly twice: number }[];
    readonly moved?: {
      readonly moves: readonly { readonly name: string; readonly cause: string; readonly skipped: number }[];
    };
  };
}

interface Streams {
  readonly keys: readonly string[];
  keyOf(account: string | null | undefined, stream: string): string | undefined;
}

/** By stream key: what a command has said that it would do. */
export function announcementsOf({ args, lines }: Ran, streams: Streams): Map<string, Announcement> {
  // Its JSON has steps instead of such plans, so it gets the benefit of the doubt for all but removals.
  const unspecific: Announcement = { removesMessages: false, changesSettings: false, maxRepeats: new Map() };
  const uncovered = streamsWithUncoveredSwap(lines);
  if (args[0] === "cluster") {
    const mayComeEarly = saysEarly(JSON.stringify(lines));
    const admitsLoss = (key: string): boolean => uncovered.some((stream) => key.endsWith(`/${stream}`));
    return new Map(
      streams.keys.map((key) => [key, { ...unspecific, mayComeEarly, admitsLostPublishes: admitsLoss(key) }]),
    );
  }
  const results = lines.flatMap((line) => [line, ...(Array.isArray(line.streams) ? line.streams : [])]);
  const announcements = new Map<string, Announcement>();
  for (const result of results) {
    const plan = result.plan as Plan | undefined;
    if (!plan || plan.action === "skip" || plan.action === "refuse") continue;
    const announcement = {
      ...announcementOf(plan, args),
      admitsLostPublishes: uncovered.includes(plan.stream),
      ...(result.status === "failed" && { returning: undefined }),
    };
    announcements.set(streams.keyOf(plan.target?.account, plan.stream) ?? "", announcement);
  }
  return announcements;
}

const saysEarly = (text: string): boolean => /\bearly\b/.test(text);

/** The streams for which a loss report, at any depth of the output, lists the period of a swap as unrecoverable. */
function streamsWithUncoveredSwap(output: unknown): string[] {
  if (typeof output !== "object" || output === null) return [];
  const { in_no_backup: gaps } = output as { in_no_backup?: readonly { stream: string; during_swap?: boolean }[] };
  if (gaps) return gaps.filter((gap) => gap.during_swap).map(({ stream }) => stream);
  return Object.values(output).flatMap(streamsWithUncoveredSwap);
}

function announcementOf(
  { action, changes, warnings, expected, redeliveries = [], merge, keys }: Plan,
  args: readonly string[],
): Announcement {
  const bounds =
    merge?.consumers.map(({ name, twice }) => [name, twice] as const) ??
    redeliveries.map(({ consumer, atMost }) => [consumer, atMost] as const);
  // The writes that a replacement has discarded may include deletions.
  const mayDeleteKeys = args.includes("--at") || warnings.some((text) => text.includes("a restore discarded"));
  return {
    removesMessages: action === "replace" || (keys !== undefined && mayDeleteKeys),
    changesSettings: changes.length > 0 || action === "replace" || args.includes("--lift-max-age"),
    returning: merge?.returning.messages ?? (action === "create" ? expected.messages : undefined),
    mayComeEarly: warnings.some(saysEarly),
    isDelivery: args.includes("--missed"),
    maxRepeats: new Map(bounds),
    maxSkipped: new Map(
      merge?.moved?.moves.filter(({ cause }) => cause === "time").map(({ name, skipped }) => [name, skipped]),
    ),
  };
}

export const isRefusedForWorkers = (output: unknown): boolean =>
  JSON.stringify(output).includes("a late acknowledgement would");
