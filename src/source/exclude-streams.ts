import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { hintWith } from "../hints/hint.ts";
import { shellCommand, suggested } from "../hints/shell-command.ts";
import type { AccountNames } from "../jetstream/accounts/account-names.ts";
import { isMqttStream, mqttPattern } from "../jetstream/mqtt-streams.ts";
import type { StreamName } from "../repository/snapshots/kept-backups.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { streamMeant } from "../text/bucket-names.ts";
import { suspectedList } from "../text/comma-list.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { shortNameList } from "../text/text.ts";
import { matchesStreamName } from "./select-streams.ts";

/** These streams are left out, because `--exclude` matches them. */
export interface ExcludedEvent {
  readonly kind: "excluded";
  readonly streams: readonly StreamName[];
}

/** What `--exclude` is applied to. */
export interface ExclusionInput {
  readonly accountNames: AccountNames;
  /** The streams that would be restored without the flag. */
  readonly selected: readonly StreamName[];
  /** The streams that would only be reported, such as deleted or expired ones. */
  readonly reported: readonly StreamName[];
  /** The streams that a pattern may refer to, whether or not they are selected. */
  readonly known: readonly StreamName[];
}

/** The streams that `--exclude` removes from a restore. It only ever removes: the others are restored as without it. */
export class Exclusion {
  /** Those of the selected and the reported streams. */
  readonly streams: readonly StreamName[];
  readonly #keys: ReadonlySet<string>;

  /**
   * Throws STREAM_NOT_FOUND for a pattern that matches nothing, because a typo would replace the stream that it was
   * meant to spare. Throws NO_STREAMS if nothing is left, and USAGE if MQTT's streams would be split.
   */
  constructor(patterns: readonly string[], { accountNames, selected, reported, known }: ExclusionInput) {
    for (const pattern of patterns) {
      if (!known.some(exclusionMatcher([pattern], accountNames, known))) throw noMatch(pattern, accountNames, known);
    }
    const matches = [...selected, ...reported].filter(exclusionMatcher(patterns, accountNames, known));
    const byKey = new Map(matches.map(({ account, stream }) => [keyOf({ account, stream }), { account, stream }]));
    this.streams = [...byKey.values()];
    this.#keys = new Set(byKey.keys());
    if (selected.length > 0 && !selected.some(this.keeps)) {
      throw new RelightError("NO_STREAMS", `${Flag.exclude} matches every selected stream`, {
        hint: "Exclude fewer streams, or select more.",
      });
    }
    refuseSplitMqtt(selected, this.keeps, accountNames);
  }

  readonly keeps = (stream: StreamName): boolean => !this.#keys.has(keyOf(stream));
}

/** Reads the patterns like stream arguments: "conf" may be KV_conf, and an account may be given by name. Pure. */
export function exclusionMatcher(
  patterns: readonly string[],
  accountNames: AccountNames,
  known: readonly StreamName[],
): (stream: StreamName) => boolean {
  const names = accountNames.among(known).streamsOf(patterns.map((pattern) => streamMeant(pattern, known)));
  return (stream) => names.some((name) => matchesStreamName(stream, name));
}

function noMatch(pattern: string, accountNames: AccountNames, known: readonly StreamName[]): RelightError {
  const named = known.map(({ account, stream }) => ({ account: accountNames.nameOf(account), stream }));
  const accounts = [...new Set(named.map(({ account }) => account))];
  const scope = accounts.length === 1 ? `the backups of account ${accounts[0]}` : "the selected backups";
  const isAccount = accounts.includes(pattern);
  const suggestion = isAccount ? `; did you mean '${pattern}/*'?` : didYouMean(pattern, named);
  return new RelightError("STREAM_NOT_FOUND", `${Flag.exclude} ${pattern} matches no stream in ${scope}${suggestion}`, {
    hint: suspectedList(pattern)
      ? `Repeat ${Flag.exclude} for each name or pattern.`
      : hintWith`Correct or remove the flag. List the backed-up streams with: ${suggested`relight show latest`}`,
  });
}

/** The MQTT streams of an account are one database, in which sessions refer to consumers and sequences of the others. */
function refuseSplitMqtt(
  selected: readonly StreamName[],
  keeps: (stream: StreamName) => boolean,
  accountNames: AccountNames,
): void {
  const mqttStreams = selected.filter(({ stream }) => isMqttStream(stream));
  for (const [account, streams] of Map.groupBy(mqttStreams, (stream) => stream.account)) {
    const excluded = streams.filter((stream) => !keeps(stream)).map(({ stream }) => stream);
    if (excluded.length === 0 || excluded.length === streams.length) continue;
    const all = shellCommand`--exclude ${`${accountNames.nameOf(account)}/${mqttPattern}`}`;
    const message = `cannot exclude only ${shortNameList(excluded)}: an account's MQTT streams must be restored together`;
    throw new RelightError("USAGE", message, { hint: `Exclude none of the MQTT streams, or all of them: ${all}` });
  }
}
