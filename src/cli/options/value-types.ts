import { InvalidArgumentError } from "commander";
import { RelightError } from "../../errors.ts";
import type { PayloadPattern } from "../../formats/edit/message-filter.ts";
import { compilePayloadPattern } from "../../formats/edit/payload-pattern.ts";
import { messageIdExamples, tryParseMessageId } from "../../formats/message-id.ts";
import type { SubjectRule } from "../../formats/subjects/subject-map.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import { Flag } from "../../hints/flag.ts";
import type { FlagDeclaration, ValueType } from "../../hints/flags/flag-declaration.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { DataSubset } from "../../repository/data-subset.ts";
import { maxKeyNameLength } from "../../repository/keys/key-names.ts";
import { maxShards, parseShard, type Shard } from "../../repository/snapshots/shard.ts";
import { parseMessageTime, parseMoment, snapshotName } from "./moments.ts";
import {
  collect,
  parseDurationFlag,
  parsePositive,
  parseRate,
  parseSiteName,
  parseSize,
  streamName,
  streamNames,
} from "./values.ts";

type Header = { readonly name: string; readonly value?: string };
type AccountPair = readonly [old: string, replacement: string];

/** `previous`: the value so far, if the flag is repeated. Throws commander's InvalidArgumentError. */
type Parser = (text: string, previous: never, flag: FlagDeclaration) => unknown;

export const parsers: Readonly<Record<ValueType, Parser>> = {
  accountPairs: addPair,
  count: parsePositive,
  days: parseDays,
  duration: (text, _previous, flag) => parseDurationFlag(text, flag.default),
  headers: header,
  incident: incidentId,
  keyName: parseKeyName,
  list: collect,
  messageTime: parseMessageTime,
  nodes: parseNodes,
  subset: parseSubset,
  rate: parseRate,
  regexes: regex,
  revision: checkRevision,
  shard: shardOrNone,
  site: parseSiteName,
  size: parseSize,
  snapshot: snapshotName,
  stream: streamName,
  streams: streamNames,
  subjectRules: subjectRule,
  subjects: pattern,
  texts: repeated,
  time: parseMoment,
  version: parseVersion,
};

function checkRevision(text: string): string {
  if (tryParseMessageId(text)) return text;
  throw new InvalidArgumentError(`Expected a revision such as ${messageIdExamples}.`);
}

function parseKeyName(text: string): string {
  if (text.trim() !== "" && text.length <= maxKeyNameLength) return text;
  throw new InvalidArgumentError(`Expected a name of 1 to ${maxKeyNameLength} characters.`);
}

/** An empty variable means no shard. */
function shardOrNone(text: string): Shard | undefined {
  const shard = parseShard(text);
  if (shard || text === "") return shard;
  throw new InvalidArgumentError(
    `Expected INDEX/COUNT, e.g. 0/4. The index starts at 0, and the maximum count is ${maxShards}.`,
  );
}

/** Parses `orders.*:archive.$1`, which renames the subjects that match. */
function subjectRule(text: string, previous: readonly SubjectRule[] | undefined): SubjectRule[] {
  const at = text.indexOf(":");
  if (at <= 0 || at === text.length - 1) throw new InvalidArgumentError("Expected FROM:TO, e.g. orders.*:archive.$1.");
  return [...(previous ?? []), { from: text.slice(0, at), to: text.slice(at + 1) }];
}

function pattern(text: string, previous: readonly string[] | undefined): string[] {
  if (!SubjectPattern.isValid(text))
    throw new InvalidArgumentError(`"${text}" is not a valid subject pattern. Examples: orders.* or orders.>.`);
  return [...(previous ?? []), text];
}

function repeated(text: string, previous: readonly string[] | undefined): string[] {
  return [...(previous ?? []), text];
}

function header(text: string, previous: readonly Header[] | undefined): Header[] {
  const at = text.indexOf(":");
  const one = at < 0 ? { name: text.trim() } : { name: text.slice(0, at).trim(), value: text.slice(at + 1).trim() };
  if (one.name === "") throw new InvalidArgumentError("Expected NAME or NAME:VALUE.");
  return [...(previous ?? []), one];
}

function regex(text: string, previous: readonly PayloadPattern[] | undefined): PayloadPattern[] {
  try {
    return [...(previous ?? []), compilePayloadPattern(text)];
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

function addPair(text: string, earlier: readonly AccountPair[] = []): AccountPair[] {
  const [from = "", to = "", ...rest] = text.split("=");
  if (from === "" || to === "" || rest.length > 0 || (from === "*") !== (to === "*") || text.includes("@")) {
    throw new InvalidArgumentError("Expected OLD=NEW without JetStream domains, e.g. SHOP=SHOP2 or '*=*'.");
  }
  return [...earlier, [from, to]];
}

function parseDays(text: string): number {
  if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
  throw new InvalidArgumentError(`Expected a number of days, e.g. 7.`);
}

/** "2.10" means 2.10.0: what that version understands, its later patches understand too. */
function parseVersion(text: string): ServerVersion {
  const version = parseServerVersion(/^v?\d+\.\d+$/.test(text) ? `${text}.0` : text);
  if (!version) throw new InvalidArgumentError("Expected a version, e.g. 2.10 or 2.10.26.");
  return version;
}

function parseSubset(text: string): DataSubset {
  const [number = 0, count = 0] = /^\d{1,6}\/\d{1,6}$/.test(text) ? text.split("/").map(Number) : [];
  if (number >= 1 && number <= count) return { number, count };
  const percent = /^\d+(?:\.\d+)?%?$/.test(text) ? Number.parseFloat(text) : Number.NaN;
  if (percent > 0 && percent <= 100) return percent / 100;
  throw new RelightError(
    "USAGE",
    `invalid ${Flag.subset} "${text}": expected a percentage such as 5%, or part n of t such as 1/5`,
  );
}

function parseNodes(text: string): number {
  if (/^[3-6]$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a number from 3 to 6. With 4 or 6, one server is a spare.");
}

/** A bare --lost would take the next flag, such as --dry-run, for its value. */
function incidentId(typed: string): string {
  if (/^\w/.test(typed)) return typed;
  throw new InvalidArgumentError("Expected an incident ID from relight status.");
}
