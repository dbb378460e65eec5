import { subjectsOverlap } from "../formats/subjects/subject-pattern.ts";
import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import { isAccountKey } from "../jetstream/accounts/account-key.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import type { ServerVersion } from "../jetstream/server-version.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { checkAges, checkCopying, checkTtl, type Findings, type PlanChecks } from "../restore/plan/plan-checks.ts";
import { countText, timeText } from "../text/text.ts";
import type { ExtractPlan, ExtractPlanOptions, ExtractSource, Self, StoreState } from "./extract-plan.ts";
import { fieldsNewerThan29 } from "./extracted-config.ts";
import { storeRefusals } from "./store-refusals.ts";

/** The account that a server without accounts uses. */
export const globalAccount = "$G";

/** A server checks missing sequences one by one, which takes long for larger gaps. */
const hugeGap = 1_000_000;
/** A server takes seconds to read this many bytes. */
const longToRead = 512 * 1024 * 1024;
/** Up to this many deleted sequences at the end are stored in the last block, where 2.9 finds them. */
const blockGap = 1024;
/** The default of nats-server. */
const defaultDuplicateWindowNs = 120e9;

/** What the checks of an extraction look at. */
export interface ExtractCase {
  readonly source: ExtractSource;
  readonly store: StoreState;
  readonly options: ExtractPlanOptions;
  readonly self: Self;
  readonly account: string;
  /** As the server would load it. */
  readonly config: StreamConfig;
  /** Fields of the mirror or the sources that the server does not know. */
  readonly lostOfSources: readonly string[];
  readonly restoredOrigins: ExtractPlan["restoredOrigins"];
}

type RefusalCheck = PlanChecks<ExtractCase>["refusals"][number];
type WarningCheck = PlanChecks<ExtractCase>["warnings"][number];

const checkAccount: RefusalCheck = ({ account, store }) => {
  const fault = accountFault(account);
  if (fault) {
    const text = `invalid account name "${account}": ${fault}`;
    return [{ code: "account", text, hint: `Specify the exact account name with ${Flag.account}.` }];
  }
  const keys = store.accounts.filter(isAccountKey);
  if (account !== globalAccount || keys.length === 0 || store.accounts.includes(globalAccount)) return [];
  return [
    {
      code: "account",
      text: `the store directory belongs to a server in operator mode, which has no ${globalAccount} account`,
      hint: `Pass ${keys.map((key) => shellCommand`--account ${key}`).join(" or ")}.`,
    },
  ];
};

const checkName: RefusalCheck = ({ config, store }) => {
  const { name } = config;
  const fault = streamNameFault(name);
  if (fault) {
    const text = `invalid stream name "${name}": ${fault}`;
    return [{ code: "name", text, hint: `Specify a different stream name with ${Flag.as}.` }];
  }
  if (!store.streams.some((stream) => stream.name === name)) return [];
  return [
    {
      code: "exists",
      text: `Stream "${name}" already exists in ${store.directory}`,
      hint: `Use another store directory, or specify a different stream name with ${Flag.as}. The subjects must also be different.`,
    },
  ];
};

const checkSubjects: RefusalCheck = ({ config, store }) =>
  store.streams.flatMap(({ name, subjects = [] }) => {
    if (name === config.name) return [];
    const pairs = (config.subjects ?? []).flatMap((ours) => subjects.map((theirs) => [ours, theirs] as const));
    const clash = pairs.find(([ours, theirs]) => subjectsOverlap(ours, theirs));
    if (!clash) return [];
    return [
      {
        code: "subjects",
        text: `subject "${clash[0]}" overlaps with "${clash[1]}" in stream "${name}", so the server would load only one of the streams`,
        hint: "Change the subjects in the archive first (relight archive convert --subject-map), or use another store directory.",
      },
    ];
  });

const checkSourceFields: RefusalCheck = ({ lostOfSources, options }) =>
  lostOfSources.length === 0
    ? []
    : [
        {
          code: "source-fields",
          text: `nats-server ${options.version?.text} does not support ${lostOfSources.join(", ")}, so the stream would copy the wrong messages`,
          hint: "Restore to a running server with a modified configuration (relight stream restore --config).",
        },
      ];

const checkFirstStart: WarningCheck = ({ source, store }) =>
  !store.indexed && !store.encrypted && source.facts.decodedBytes > longToRead
    ? ["the server will scan all messages on first startup"]
    : [];

const ages = ({ source, config }: ExtractCase): Findings =>
  checkAges(source.expired, source.facts.messages, config, "when the server starts");

export const extractChecks: PlanChecks<ExtractCase> = {
  refusals: [
    ({ store, self }) => storeRefusals(store, self),
    checkAccount,
    checkName,
    checkSubjects,
    checkSourceFields,
    (one) => ages(one).refusals,
  ],
  warnings: [
    (one) => ages(one).warnings,
    ({ source, config, options }) => versionNotes(source, config, options.version),
    checkFirstStart,
    ({ source, config }) => checkTtl(config.allow_msg_ttl ? source.facts.ttlMessages : 0),
    ({ source, config }) => contentNotes(source, config),
    ({ config }) => checkCopying(config, "the server starts"),
    ({ config, options, restoredOrigins }) => sourceNotes(config, options, restoredOrigins),
    ({ store, account }) => storeNotes(store, account),
  ],
};

/** Notes that depend on the version of the server. */
function versionNotes({ facts }: ExtractSource, config: StreamConfig, version: ServerVersion | undefined): string[] {
  const notes: string[] = [];
  const { messages, lastSequence, streamLastSequence } = facts;
  const readsDeletes = version !== undefined && versionRules(version).readsDeletes;
  if (!readsDeletes && messages > 0 && streamLastSequence - lastSequence > blockGap) {
    notes.push(
      `nats-server 2.9 cannot detect the stream's last sequence (${streamLastSequence}) and ` +
        `will continue from ${lastSequence}`,
    );
  }
  if (version) return notes;
  if (messages === 0 && streamLastSequence > 0) {
    notes.push(
      `the stream is empty and its last sequence is ${streamLastSequence}. To preserve the sequence on nats-server 2.9, pass ${Flag.forServer} 2.9`,
    );
  }
  const late = fieldsNewerThan29(config);
  if (late.length > 0) {
    notes.push(
      `older servers may fail to load the stream because it uses ${late.join(", ")}. ` +
        `Specify your server version with ${Flag.forServer}`,
    );
  }
  return notes;
}

/**
 * Whether the server copies a source again if its creation time has changed. Without a version, assume that it does.
 */
export const remembersOrigins = ({ version }: ExtractPlanOptions): boolean =>
  version === undefined || versionRules(version).remembersOrigins;

/** Notes about what the server will copy when it starts. */
function sourceNotes(
  config: StreamConfig,
  options: ExtractPlanOptions,
  together: ExtractPlan["restoredOrigins"],
): string[] {
  const sources = config.sources ?? [];
  const others = sources.filter(({ name }) => together?.[name] === undefined).map(({ name }) => name);
  if (others.length === 0 || !remembersOrigins(options)) return [];
  return [
    `nats-server 2.15 will copy all messages again if the creation time of ${others.join(", ")} has changed. Extract the stream ` +
      "and its sources together from a directory that contains all their backups",
  ];
}

/** Notes about what the server will do with the messages when it starts. */
function contentNotes({ facts, created, now }: ExtractSource, config: StreamConfig): string[] {
  const notes: string[] = [];
  if (created === undefined) notes.push("the backup has no stream creation time, so the current time will be used");
  const queue = config.retention === "workqueue" || config.retention === "interest";
  if (queue && facts.acknowledged > 0) {
    notes.push(
      `up to ${countText(facts.acknowledged, "acknowledged message")} will be removed by the stream's retention policy`,
    );
  }
  const window = Number(config.duplicate_window ?? 0) || defaultDuplicateWindowNs;
  const until = facts.lastTime === null ? 0 : Date.parse(facts.lastTime) + window / 1e6;
  if (facts.largestGap > hugeGap && until > now) {
    notes.push(
      `the stream has a gap of ${facts.largestGap} sequence numbers, which will slow down server startup until the duplicate window has passed. ` +
        `Start the server after ${timeText(new Date(until).toISOString())} to avoid scanning the gap`,
    );
  }
  return notes;
}

function storeNotes({ encrypted, accounts, users, streams }: StoreState, account: string): string[] {
  const notes: string[] = [];
  if (encrypted)
    notes.push(
      "the store directory is encrypted, but the stream will be unencrypted until the server starts. The stream's creation time will also be reset at startup",
    );
  if (!accounts.includes(account) && (account !== globalAccount || accounts.length > 0)) {
    notes.push(
      `account "${account}" not found in the store directory. The server will load the stream only if this account is configured` +
        (accounts.length > 0 ? ` (existing accounts: ${accounts.join(", ")})` : ""),
    );
  }
  const unread = streams.filter(({ subjects }) => subjects === undefined).map(({ name }) => name);
  if (unread.length > 0) {
    notes.push(`cannot check unreadable streams for overlapping subjects: ${unread.join(", ")}`);
  }
  if (!users.checked) {
    notes.push("cannot detect running servers on this system. Make sure that no server is using the store directory");
  }
  for (const { program, pid, evidence } of users.unclear) {
    notes.push(`${program} (PID ${pid}) may be using the store directory (${evidence}). If so, stop the process first`);
  }
  return notes;
}

/** Longest name for nats-server and most file systems. */
const maxBytes = 255;

/**
 * What is wrong with the name of a stream; undefined if servers and file systems accept it.
 * Source: nats-server server/stream.go (`isValidName`, `isValidAssetName`). Pure.
 */
function streamNameFault(name: string): string | undefined {
  if (/[ \t\r\n\f.*>]/.test(name)) return "must not contain whitespace, dots or wildcards";
  return segmentFault(name);
}

/** The same for the name of an account, which may contain dots. Pure. */
export function accountFault(account: string): string | undefined {
  if (account === "$SYS") return "the system account cannot contain streams";
  return segmentFault(account);
}

/** What is wrong with a name as one part of a path; undefined if nothing is. Pure. */
export function segmentFault(name: string): string | undefined {
  if (name === "") return "must not be empty";
  if (name === "." || name === "..") return 'must not be "." or ".."';
  if (/[/\\\0]/.test(name)) return "must not contain path separators or null bytes";
  if (/[\t\r\n\f]/.test(name)) return "must not contain tabs or line breaks";
  if (Buffer.byteLength(name) > maxBytes) return `must not exceed ${maxBytes} bytes`;
  return undefined;
}
