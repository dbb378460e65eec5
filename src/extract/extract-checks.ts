import { subjectsOverlap } from "../formats/subjects/subject-pattern.ts";
import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import { isAccountKey } from "../jetstream/accounts/account-key.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import type { ServerVersion } from "../jetstream/server-version.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { checkAges, checkCopying, checkTtl, type Findings, type PlanChecks } from "../restore/plan/plan-checks.ts";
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
    const text = `"${account}" is not a valid account: ${fault}`;
    return [{ code: "account", text, hint: `Pass ${Flag.account} with its exact name.` }];
  }
  const keys = store.accounts.filter(isAccountKey);
  if (account !== globalAccount || keys.length === 0 || store.accounts.includes(globalAccount)) return [];
  return [
    {
      code: "account",
      text: `the store belongs to a server in operator mode, which has no account ${globalAccount}`,
      hint: `Pass ${keys.map((key) => shellCommand`--account ${key}`).join(" or ")}.`,
    },
  ];
};

const checkName: RefusalCheck = ({ config, store }) => {
  const { name } = config;
  const fault = streamNameFault(name);
  if (fault) {
    const text = `"${name}" is not a valid stream name: ${fault}`;
    return [{ code: "name", text, hint: `Pass ${Flag.as} with another one.` }];
  }
  if (!store.streams.some((stream) => stream.name === name)) return [];
  return [
    {
      code: "exists",
      text: `Stream "${name}" already exists in ${store.directory}`,
      hint: `Use another store, or pass ${Flag.as} with another name; the subjects must differ too.`,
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
        text: `subject "${clash[0]}" overlaps with "${clash[1]}" of stream "${name}": the server would not load one of the two`,
        hint: "Change the subjects in the archive first (relight archive convert --subject-map), or use another store.",
      },
    ];
  });

const checkSourceFields: RefusalCheck = ({ lostOfSources, options }) =>
  lostOfSources.length === 0
    ? []
    : [
        {
          code: "source-fields",
          text: `nats-server ${options.version?.text} does not know ${lostOfSources.join(", ")}: the stream would copy the wrong messages`,
          hint: "Restore through a server, with a configuration of your own (relight stream restore --config).",
        },
      ];

const checkFirstStart: WarningCheck = ({ source, store, options }) =>
  !options.version && !store.indexed && !store.encrypted && source.facts.decodedBytes > longToRead
    ? [
        `the server reads all messages when it first starts; ${Flag.forServer} with its version avoids that from 2.10 on`,
      ]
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
      `the stream's last sequence is ${streamLastSequence}; nats-server 2.9 does not find it there and ` +
        `continues from ${lastSequence}`,
    );
  }
  if (version) return notes;
  if (messages === 0 && streamLastSequence > 0) {
    notes.push(
      `the stream is empty and continues after ${streamLastSequence}; for nats-server 2.9, pass ${Flag.forServer} 2.9`,
    );
  }
  const late = fieldsNewerThan29(config);
  if (late.length > 0) {
    notes.push(
      `${late.join(", ")} in the configuration: a server that does not know this may not start the stream; ` +
        `pass ${Flag.forServer} with the version of your server`,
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
    `if the creation time of ${others.join(", ")} has changed, nats-server 2.15 copies everything again: extract the stream ` +
      "and its sources together, from the directory that has both backups",
  ];
}

/** Notes about what the server will do with the messages when it starts. */
function contentNotes({ facts, created, now }: ExtractSource, config: StreamConfig): string[] {
  const notes: string[] = [];
  if (created === undefined)
    notes.push("the backup does not say when the stream was created: its creation time will be now");
  const queue = config.retention === "workqueue" || config.retention === "interest";
  if (queue && facts.acknowledged > 0) {
    notes.push(`up to ${facts.acknowledged} messages are dropped because consumers have acknowledged them`);
  }
  const window = Number(config.duplicate_window ?? 0) || defaultDuplicateWindowNs;
  const until = facts.lastTime === null ? 0 : Date.parse(facts.lastTime) + window / 1e6;
  if (facts.largestGap > hugeGap && until > now) {
    notes.push(
      `${facts.largestGap} sequences in a row are missing, and a server checks each of them for recent messages: ` +
        `start it after ${new Date(until).toISOString()}`,
    );
  }
  return notes;
}

function storeNotes({ encrypted, accounts, users, streams }: StoreState, account: string): string[] {
  const notes: string[] = [];
  if (encrypted)
    notes.push(
      "the store is encrypted: the stream is not until the server starts, which also becomes its creation time",
    );
  if (!accounts.includes(account) && (account !== globalAccount || accounts.length > 0)) {
    notes.push(
      `the store has no account "${account}" yet: the server loads the stream only if it has this account` +
        (accounts.length > 0 ? `; it holds ${accounts.join(", ")}` : ""),
    );
  }
  const unread = streams.filter(({ subjects }) => subjects === undefined).map(({ name }) => name);
  if (unread.length > 0) {
    notes.push(`these streams could not be read, and were not checked for overlapping subjects: ${unread.join(", ")}`);
  }
  if (!users.checked) {
    notes.push("Relight cannot check on this system whether a server uses the store: make sure that it is stopped");
  }
  for (const { program, pid, evidence } of users.unclear) {
    notes.push(`${program} (process ${pid}) may use this store: it ${evidence}; if so, stop it first`);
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
  if (/[ \t\r\n\f.*>]/.test(name)) return "it contains a space, a line break, a dot or a wildcard";
  return segmentFault(name);
}

/** The same for the name of an account, which may contain dots. Pure. */
export function accountFault(account: string): string | undefined {
  if (account === "$SYS") return "streams cannot be in the system account";
  return segmentFault(account);
}

/** What is wrong with a name as one part of a path; undefined if nothing is. Pure. */
export function segmentFault(name: string): string | undefined {
  if (name === "") return "it is empty";
  if (name === "." || name === "..") return "it means a directory";
  if (/[/\\\0]/.test(name)) return "it would lead to another directory";
  if (/[\t\r\n\f]/.test(name)) return "it contains a tab or a line break";
  if (Buffer.byteLength(name) > maxBytes) return `it is longer than ${maxBytes} bytes`;
  return undefined;
}
