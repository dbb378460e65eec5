// Reads the messages of a repository without Relight, as repository.md and retention.md in docs/design describe.
// This file may import only Node's modules and age, so that a copy of it works on its own.
import { createDecipheriv } from "node:crypto";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { crc32, zstdDecompressSync } from "node:zlib";
import { Decrypter } from "age-encryption";

const usage = `Usage: read-repository <directory> [[ACCOUNT/]STREAM] [options]

Prints the newest state of a stream as JSON lines: seq, time, subject, headers, data.
What is not UTF-8 is in headers_base64 and data_base64. Without a stream, it lists
the streams of each snapshot. The password is taken from $RELIGHT_PASSWORD.

  --identity <file>  open the repository with the secret age keys in this file
  --site <number>    read the folder site-<number>/ instead of the first site
  --snapshot <id>    read this snapshot, without the follower's log
  --before-loss      read the last backup before the stream's last loss, without the log
  --log              with one of these two: add what a follower stored afterwards
`;

interface Place {
  readonly pack: string;
  readonly offset: number;
  readonly length: number;
}

interface Segment extends Place {
  readonly first: number;
  readonly last: number;
}

interface PageSlice {
  readonly page: readonly Place[];
  readonly from: number;
  readonly count: number;
}

interface Snapshot {
  readonly packs: readonly string[];
  readonly streams: readonly [string, string, [number, number, number], unknown, number, number, string][];
  readonly safety?: readonly number[];
  readonly expired?: readonly { readonly account: string; readonly stream: string }[];
  readonly ofShard?: Snapshot;
}

interface ExpiryNote {
  readonly snapshots: readonly string[];
  /** By "ACCOUNT/STREAM": positions in `snapshots`, counted from 1. */
  readonly streams: ReadonlyMap<string, readonly Range[]>;
}

/** A part of an original pack, and where a trimmed pack has it. */
interface KeptRange {
  readonly offset: number;
  readonly length: number;
  readonly storedAt: number;
}

/** It is named like a snapshot, but only marks a site with retention per stream. */
const perStreamMarker = "99991231T235959.999Z-00000000";

interface Entry {
  /** "ACCOUNT/STREAM". */
  readonly stream: string;
  readonly record: Place;
  readonly messages: number;
  readonly takenAt: string;
  readonly isSafety: boolean;
}

/** The first and the last sequence. */
type Range = readonly [number, number];

interface StreamRecord {
  readonly created: string;
  readonly serverTime?: string;
  readonly state: { readonly last_ts: string };
  readonly segments: readonly Segment[];
  readonly through: number;
  readonly exactThrough?: number;
  readonly before: readonly { readonly record: Place; readonly takenAt: string }[];
  readonly live: readonly Range[];
}

interface Change {
  /** The name of the object that it was read from. */
  readonly object: string;
  readonly account: string;
  readonly stream: string;
  readonly created: string;
  readonly chain: string;
  readonly number: number;
  readonly previous: string;
  readonly after: number;
  readonly came: string;
  readonly segments: readonly Omit<Segment, "pack">[];
  readonly heldBy?: string;
  readonly end?: object;
  readonly seen?: Pick<StreamRecord, "state" | "through" | "exactThrough"> & {
    readonly at: string;
    readonly to: number;
    readonly gone: string;
  };
}

interface SiteNote {
  readonly setAside?: readonly { readonly from: string; readonly until: string; readonly writers: string[] }[];
  readonly aside?: { readonly names: readonly string[]; readonly writers: readonly string[] };
}

/** A stream at one moment: it had the messages of `segments` that are in `live` and not in `gone`. */
interface State {
  readonly segments: readonly (Omit<Segment, "pack"> & { readonly object: string })[];
  readonly live: readonly Range[];
  readonly gone: readonly Range[];
  readonly isExact: boolean;
}

export interface Message {
  readonly seq: number;
  readonly time: string;
  readonly subject: string;
  readonly headers: Buffer;
  readonly data: Buffer;
}

export interface Access {
  readonly password?: string | undefined;
  readonly identities?: readonly string[] | undefined;
  readonly site?: number | undefined;
  /** Gets what could not be read, or is not exact. */
  readonly warn: (text: string) => void;
}

export interface Choice {
  readonly snapshot?: string | undefined;
  readonly beforeLoss?: boolean | undefined;
  readonly log?: boolean | undefined;
}

/** Reads uvarints and bytes from the front of a buffer. */
class Cursor {
  #rest: Buffer;

  constructor(bytes: Buffer) {
    this.#rest = bytes;
  }

  get isAtEnd(): boolean {
    return this.#rest.length === 0;
  }

  take(length: number): Buffer {
    if (length > this.#rest.length) throw new Error("a piece ends too early");
    const bytes = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return bytes;
  }

  bigint(): bigint {
    const bytes = this.take(this.#rest.findIndex((byte) => byte < 128) + 1 || Number.POSITIVE_INFINITY);
    return bytes.reduceRight((value, byte) => (value << 7n) | BigInt(byte & 127), 0n);
  }

  number(): number {
    return Number(this.bigint());
  }
}

function rangesIn(bytes: Buffer): Range[] {
  const ranges: Range[] = [];
  for (const cursor = new Cursor(bytes); !cursor.isAtEnd;) {
    const first = (ranges.at(-1)?.[1] ?? -1) + 1 + cursor.number();
    ranges.push([first, first + cursor.number()]);
  }
  return ranges;
}

/** Tells whether a sequence is in one of the ranges. It must be asked in ascending order. */
function memberOf(ranges: readonly Range[]): (sequence: number) => boolean {
  const left = ranges.toSorted(([a], [b]) => b - a);
  return (sequence) => {
    while ((left.at(-1)?.[1] ?? sequence) < sequence) left.pop();
    return (left.at(-1)?.[0] ?? Number.POSITIVE_INFINITY) <= sequence;
  };
}

function* messagesIn(segment: Buffer): Generator<Message> {
  for (const cursor = new Cursor(segment); !cursor.isAtEnd;) {
    const subjectLength = cursor.number();
    const zigzag = cursor.bigint();
    const seq = cursor.number();
    const headersLength = cursor.number();
    const payloadLength = cursor.number();
    const time = rfc3339(zigzag % 2n === 0n ? zigzag / 2n : -(zigzag + 1n) / 2n);
    const subject = cursor.take(subjectLength).toString();
    yield { seq, time, subject, headers: cursor.take(headersLength), data: cursor.take(payloadLength) };
  }
}

/** Without zeros at the end of the fraction, as nats-server writes times. */
function rfc3339(nanoseconds: bigint): string {
  const fraction = ((nanoseconds % 10n ** 9n) + 10n ** 9n) % 10n ** 9n;
  const seconds = new Date(Number((nanoseconds - fraction) / 10n ** 6n)).toISOString().slice(0, 19);
  return `${seconds}${`.${String(fraction).padStart(9, "0")}`.replace(/\.?0*$/, "")}Z`;
}

/** The changes of a chain up to its last state that continues a backup: steps 2 to 4 of "The log". */
function continuation(record: StreamRecord, takenAt: string, chain: readonly Change[]): readonly Change[] {
  const start = chain.findLast(
    ({ after, previous, number }) =>
      after <= record.through && Date.parse(previous) + (number === 0 ? 0 : 5_000) <= Date.parse(takenAt),
  );
  if (start === undefined) return [];
  const changes = chain.slice(chain.indexOf(start)).filter(({ number }, index) => number === start.number + index);
  const isAcrossLoss = start.previous <= (record.before[0]?.takenAt ?? "");
  const continues = ({ created, seen }: Change): boolean => {
    if (!seen || created !== record.created || seen.at <= takenAt || seen.through < record.through) return false;
    const lastMs = Date.parse(seen.state.last_ts);
    if (lastMs > 0 && lastMs < Date.parse(record.state.last_ts)) return false;
    return !isAcrossLoss || (!chain.at(-1)?.end && seen.to > Date.parse(record.serverTime ?? ""));
  };
  return changes.slice(0, changes.findLastIndex(continues) + 1);
}

const namesIn = (directory: string, pattern: RegExp): string[] =>
  (existsSync(directory) ? readdirSync(directory) : []).filter((name) => pattern.test(name)).sort();

function readFileRange(path: string, offset: number, length: number): Buffer {
  const file = openSync(path, "r");
  const bytes = Buffer.alloc(length);
  try {
    if (readSync(file, bytes, 0, length, offset) < length) throw new Error("it is truncated");
    return bytes;
  } finally {
    closeSync(file);
  }
}

/** Reads the table at the start of a trimmed pack. */
function readKeptRanges(path: string): readonly KeptRange[] {
  const start = readFileRange(path, 0, 12);
  const count = start.readUInt32LE(8);
  const tableLength = 16 + 8 * count;
  if (start.toString("latin1", 0, 8) !== "RELTRIM1" || tableLength > statSync(path).size)
    throw new Error("its trimmed generation has no table");
  const table = readFileRange(path, 0, tableLength);
  if (table.readUInt32LE(tableLength - 4) !== crc32(table.subarray(0, -4)))
    throw new Error("the table of its trimmed generation is damaged");
  let end = tableLength;
  return Array.from({ length: count }, (_, index) => {
    const offset = table.readUInt32LE(12 + 8 * index);
    const length = table.readUInt32LE(16 + 8 * index);
    end += length;
    return { offset, length, storedAt: end - length };
  });
}

/** The repository's own keys, from every key file that opens. */
async function openKeys(directory: string, { password, identities = [] }: Access): Promise<Decrypter> {
  const holder = new Decrypter();
  if (password) for (const spelling of new Set([password, password.trim()])) holder.addPassphrase(spelling);
  for (const identity of identities) holder.addIdentity(identity);
  const found = new Set<string>();
  for (const id of namesIn(join(directory, "keys"), /^[0-9a-f]+$/)) {
    const file = readFileSync(join(directory, "keys", id));
    const isPlain = file.toString("latin1", 0, 1) === "{";
    const text = isPlain ? file.toString() : await holder.decrypt(file, "text").catch(() => "{}");
    const { catalogue = [], messages = [] } = JSON.parse(text);
    for (const { identity } of [...catalogue, ...messages]) if (identity) found.add(identity);
  }
  if (found.size === 0) throw new Error(`no file in ${join(directory, "keys")} opens with this password or age key`);
  const keys = new Decrypter();
  for (const identity of found) keys.addIdentity(identity);
  return keys;
}

/** One site of a repository in a directory. */
export class RepositoryReader {
  readonly #directory: string;
  readonly #folder: string;
  readonly #keys: Decrypter;
  readonly #warn: Access["warn"];
  readonly #headers = new Map<string, { readonly dataKey: Uint8Array; readonly length: number }>();
  readonly #expiryNotes = new Map<string, ExpiryNote | undefined>();
  readonly #trimmedPacks = new Map<string, { readonly path: string; readonly ranges: readonly KeptRange[] }>();
  #site: SiteNote = {};

  private constructor(directory: string, keys: Decrypter, { site = 1, warn }: Access) {
    this.#directory = directory;
    this.#folder = join(directory, site === 1 ? "" : `site-${site}`);
    this.#keys = keys;
    this.#warn = warn;
  }

  static async open(directory: string, access: Access): Promise<RepositoryReader> {
    const { formatVersion } = JSON.parse(readFileSync(join(directory, "config"), "utf8"));
    if (formatVersion !== 1) throw new Error(`the repository has the unknown version ${formatVersion}`);
    const reader = new RepositoryReader(directory, await openKeys(directory, access), access);
    if (!existsSync(reader.#folder)) throw new Error(`there is no ${reader.#folder}`);
    const note = namesIn(join(directory, "site-list"), new RegExp(`^0*${access.site ?? 1}-\\d+$`)).at(-1);
    const reading = note && reader.json<{ readonly site: SiteNote }>(`site-list/${note}`);
    if (reading) reader.#site = (await reading.catch((error) => reader.#skip(error)))?.site ?? {};
    return reader;
  }

  #skip(error: Error): undefined {
    this.#warn(`skipped: ${error.message}`);
  }

  #pathOf(name: string): string {
    return join(name.startsWith("site-list/") ? this.#directory : this.#folder, name);
  }

  /** For a trimmed pack, `offset` is the one in the original. */
  #bytes(name: string, offset: number, length: number): Buffer {
    const original = this.#pathOf(name);
    if (!name.startsWith("packs/") || existsSync(original)) return readFileRange(original, offset, length);
    const { path, ranges } = this.#oldestGeneration(name.slice("packs/".length));
    const range = ranges.findLast((candidate) => candidate.offset <= offset);
    if (!range || offset + length > range.offset + range.length) throw new Error("a prune has removed this piece");
    return readFileRange(path, range.storedAt + offset - range.offset, length);
  }

  #oldestGeneration(pack: string): { readonly path: string; readonly ranges: readonly KeptRange[] } {
    const cached = this.#trimmedPacks.get(pack);
    if (cached && existsSync(cached.path)) return cached;
    const oldest = namesIn(this.#pathOf("packs"), /^trimmed-/).find((name) => name.startsWith(`trimmed-${pack}-`));
    if (oldest === undefined) throw new Error("it is missing");
    const path = this.#pathOf(`packs/${oldest}`);
    const generation = { path, ranges: readKeptRanges(path) };
    this.#trimmedPacks.set(pack, generation);
    return generation;
  }

  /** `base`: where the header begins. Only the index of a log object does not begin at 0. */
  async #header(name: string, base: number): Promise<{ readonly dataKey: Uint8Array; readonly length: number }> {
    const known = this.#headers.get(`${name} ${base}`);
    if (known) return known;
    const start = this.#bytes(name, base, 10);
    const magic = start.toString("latin1", 0, 8);
    if (!/^RELIGHT[12]$/.test(magic)) throw new Error("it has no header");
    const ageFile = this.#bytes(name, base + 10, start.readUInt16LE(8));
    const crc = this.#bytes(name, base + 10 + ageFile.length, magic === "RELIGHT2" ? 4 : 0);
    if (crc.length > 0 && crc.readUInt32LE() !== crc32(ageFile, crc32(name))) throw new Error("its header is damaged");
    const dataKey = await this.#keys.decrypt(ageFile).catch(() => {
      throw new Error("this key does not open it; a write-only key opens no messages");
    });
    const header = { dataKey, length: 10 + ageFile.length + crc.length };
    this.#headers.set(`${name} ${base}`, header);
    return header;
  }

  /** Without a place, it is the only piece of a snapshot, a note, or the index of a log object. */
  async piece(name: string, place?: Omit<Place, "pack">): Promise<Buffer> {
    try {
      const isIndex = place === undefined && name.startsWith("logs/");
      const end = place ? 0 : statSync(this.#pathOf(name)).size - (isIndex ? 4 : 0);
      const base = isIndex ? end - this.#bytes(name, end, 4).readUInt32LE() : 0;
      const header = await this.#header(name, base);
      const { offset, length } = place ?? { offset: header.length, length: end - base - header.length };
      const stored = this.#bytes(name, base + offset, length);
      const nonce = Buffer.alloc(12);
      nonce.writeBigUInt64BE(BigInt(offset), 4);
      const cipher = createDecipheriv("aes-256-gcm", header.dataKey, nonce, { authTagLength: 16 });
      cipher.setAAD(Buffer.from(name)).setAuthTag(stored.subarray(-16));
      return zstdDecompressSync(Buffer.concat([cipher.update(stored.subarray(0, -16)), cipher.final()]));
    } catch (cause) {
      throw new Error(`cannot read ${name}: ${(cause as Error).message}`, { cause });
    }
  }

  async json<Value>(name: string, place?: Place): Promise<Value> {
    return JSON.parse((await this.piece(name, place)).toString());
  }

  /** The names in a folder that begin with a time, oldest first, without those that the site's note hides. */
  history(folder: "snapshots" | "logs"): readonly string[] {
    const { setAside = [], aside } = this.#site;
    const writers = folder === "logs" ? [...setAside, aside].flatMap((one) => one?.writers ?? []) : [];
    const compact = (time: string): string => time.replace(/[-:]/g, "");
    return namesIn(this.#pathOf(folder), /^\d{8}T[\d.]+Z-[-.\dTZa-f]+$/).filter((id) => {
      if (id === perStreamMarker) return false;
      const [time = "", writer = ""] = id.split("-");
      const isSetAside = setAside.some(({ from, until }) => compact(from) <= time && time < compact(until));
      return !isSetAside && !writers.includes(writer) && !aside?.names.includes(`${folder}/${id}`);
    });
  }

  /** A note that cannot be read expires nothing. */
  async #readExpiryNotes(): Promise<readonly ExpiryNote[]> {
    const names = namesIn(this.#pathOf("snapshots"), /^expired-[0-9a-f]+$/);
    for (const name of names.filter((listed) => !this.#expiryNotes.has(listed))) {
      type StoredNote = { readonly snapshots: readonly string[]; readonly streams: Readonly<Record<string, string>> };
      const note = await this.json<StoredNote>(`snapshots/${name}`).catch((error) => this.#skip(error));
      const streams = Object.entries(note?.streams ?? {}).map(
        ([stream, positions]) => [stream, rangesIn(Buffer.from(positions, "base64"))] as const,
      );
      this.#expiryNotes.set(name, note && { snapshots: note.snapshots, streams: new Map(streams) });
    }
    return names.flatMap((name) => this.#expiryNotes.get(name) ?? []);
  }

  /** `expired`: the "ACCOUNT/STREAM" of the backups that retention has removed. */
  async #readSnapshot(
    id: string,
    notes: readonly ExpiryNote[],
  ): Promise<{ readonly entries: readonly Entry[]; readonly expired: readonly string[] }> {
    const stored = await this.json<Snapshot>(`snapshots/${id}`);
    const { packs, streams, safety = [], expired: notCopied = [] } = stored.ofShard ?? stored;
    const expired = new Set(notCopied.map(({ account, stream }) => `${account}/${stream}`));
    for (const note of notes) {
      const position = note.snapshots.indexOf(id) + 1;
      for (const [stream, positions] of note.streams)
        if (positions.some(([first, last]) => first <= position && position <= last)) expired.add(stream);
    }
    const entries = streams.map(([account, stream, [pack, offset, length], , messages, , takenAt], index) => ({
      stream: `${account}/${stream}`,
      record: { pack: packs[pack] as string, offset, length },
      messages,
      takenAt,
      isSafety: safety.includes(index),
    }));
    return { entries: entries.filter(({ stream }) => !expired.has(stream)), expired: [...expired] };
  }

  /** The entries of all snapshots, oldest first, without those that have expired. */
  async *list(): AsyncGenerator<Entry & { readonly snapshot: string }> {
    const notes = await this.#readExpiryNotes();
    for (const snapshot of this.history("snapshots")) {
      const content = await this.#readSnapshot(snapshot, notes).catch((error) => this.#skip(error));
      for (const entry of content?.entries ?? []) yield { snapshot, ...entry };
    }
  }

  /** The stream's entry in a snapshot, or else its last backup. */
  async #entry(wanted: string, snapshot?: string): Promise<Entry> {
    const found = new Map<string, Entry>();
    const isNamed = (stream: string): boolean => stream === wanted || stream.endsWith(`/${wanted}`);
    const content = snapshot ? await this.#readSnapshot(snapshot, await this.#readExpiryNotes()) : undefined;
    const expired = content?.expired.find(isNamed);
    if (expired) throw new Error(`the backup of ${expired} in snapshot ${snapshot} has expired`);
    for await (const entry of content?.entries ?? this.list()) {
      const isWanted = isNamed(entry.stream) && (snapshot || !entry.isSafety);
      if (isWanted && entry.takenAt >= (found.get(entry.stream)?.takenAt ?? "")) found.set(entry.stream, entry);
    }
    const [entry, other] = found.values();
    if (entry === undefined) throw new Error(`there is no backup of ${wanted}`);
    if (other) throw new Error(`name one of these: ${[...found.keys()].join(", ")}`);
    return entry;
  }

  async record(place: Place): Promise<StreamRecord> {
    const bytes = await this.piece(`packs/${place.pack}`, place);
    const start = bytes.toString("latin1", 0, 16) === "Upgrade Relight\n" ? 16 : 0;
    const end = bytes.indexOf("\n", start);
    const record = JSON.parse(bytes.toString("utf8", start, end));
    if (record.formatVersion > 2) throw new Error(`a record has the unknown version ${record.formatVersion}`);
    const segments: (readonly Segment[])[] = [];
    for (const one of record.segments as readonly (Segment | PageSlice)[]) {
      if (!("page" in one)) segments.push([one]);
      else {
        const page = await Promise.any(one.page.map((copy) => this.json<Segment[]>(`packs/${copy.pack}`, copy)));
        segments.push(page.slice(one.from, one.from + one.count));
      }
    }
    return { ...record, segments: segments.flat(), live: rangesIn(bytes.subarray(end + 1)) };
  }

  async #chains(stream: string): Promise<readonly (readonly Change[])[]> {
    const changes = new Map<string, Change>();
    for (const object of this.history("logs").map((id) => `logs/${id}`)) {
      type Index = { readonly formatVersion: number; readonly changes: readonly Change[] };
      const index = await this.json<Index>(object).catch((error) => this.#skip(error));
      if (index && index.formatVersion !== 1) throw new Error(`${object} has an unknown version`);
      for (const one of index?.changes ?? []) {
        if (`${one.account}/${one.stream}` === stream) changes.set(`${one.chain} ${one.number}`, { ...one, object });
      }
    }
    const sorted = [...changes.values()].sort((a, b) => a.number - b.number);
    return [...Map.groupBy(sorted, ({ chain }) => chain).values()];
  }

  /** The changes that lead from a backup to the newest followed state. */
  async #changesAfter({ stream, takenAt }: Entry, record: StreamRecord, isLast: boolean): Promise<readonly Change[]> {
    const timeOf = (changes: readonly Change[]): string => changes.at(-1)?.seen?.at ?? "";
    const chains = await this.#chains(stream);
    const newest = chains
      .map((chain) => continuation(record, takenAt, chain))
      .reduce((best, one) => (timeOf(one) > timeOf(best) ? one : best), []);
    const reached = timeOf(newest) || takenAt;
    const hasLater = (chain: readonly Change[]): boolean => chain.some(({ seen }) => seen && seen.at > reached);
    if (isLast && chains.some(hasLater))
      this.#warn(`the log has later states, but does not lead to them from ${reached}`);
    return newest;
  }

  async #state(wanted: string, { snapshot, beforeLoss, log = !snapshot && !beforeLoss }: Choice): Promise<State> {
    let entry = await this.#entry(wanted, snapshot);
    let record = await this.record(entry.record);
    if (beforeLoss) {
      if (!record.before[0]) throw new Error(`this backup of ${entry.stream} knows of no loss`);
      entry = { ...entry, ...record.before[0] };
      record = await this.record(entry.record);
    }
    const inPacks = (segments: readonly Segment[], [first, last]: Range): State["segments"] =>
      segments.map((one) => ({
        ...one,
        object: `packs/${one.pack}`,
        first: Math.max(one.first, first),
        last: Math.min(one.last, last),
      }));
    const changes = log ? await this.#changesAfter(entry, record, !snapshot && !beforeLoss) : [];
    const { through, exactThrough } = changes.at(-1)?.seen ?? record;
    const segments = [inPacks(record.segments, [0, record.through])];
    const live = [record.live];
    const holders = new Map<string, StreamRecord>();
    for (const { object, heldBy, ...change } of changes) {
      const came = rangesIn(Buffer.from(change.came, "base64"))
        .map(([first, last]): Range => [Math.max(first, record.through + 1), Math.min(last, through)])
        .filter(([first, last]) => first <= last);
      const first = came[0]?.[0];
      const last = came.at(-1)?.[1];
      if (first === undefined || last === undefined) continue;
      live.push(came);
      segments.push(change.segments.map((one) => ({ ...one, object, first: Math.max(one.first, first) })));
      if (heldBy === undefined) continue;
      const holder = holders.get(heldBy) ?? (await this.record((await this.#entry(entry.stream, heldBy)).record));
      holders.set(heldBy, holder);
      segments.push(inPacks(holder.segments, [first, last]));
    }
    return {
      segments: segments.flat().filter(({ first, last }) => first <= last),
      live: live.flat(),
      gone: changes.flatMap(({ seen }) => rangesIn(Buffer.from(seen?.gone ?? "", "base64"))),
      isExact: exactThrough === undefined,
    };
  }

  /** The messages of "STREAM" or "ACCOUNT/STREAM", in the order of their sequences. */
  async *messages(stream: string, choice: Choice = {}): AsyncGenerator<Message> {
    const { segments, live, gone, isExact } = await this.#state(stream, choice);
    if (!isExact) this.#warn("the stream changed while it was stored, so some overwritten messages are printed too");
    const isLive = memberOf(live);
    const isGone = memberOf(gone);
    for (const segment of segments) {
      for (const message of messagesIn(await this.piece(segment.object, segment))) {
        const { seq } = message;
        if (seq >= segment.first && seq <= segment.last && isLive(seq) && !isGone(seq)) yield message;
      }
    }
  }
}

/** Text if the bytes are UTF-8, and otherwise base64 under another key. */
function field(key: string, bytes: Buffer): object {
  const text = bytes.toString();
  return Buffer.from(text).equals(bytes) ? { [key]: text } : { [`${key}_base64`]: bytes.toString("base64") };
}

async function print(line: object): Promise<void> {
  if (!process.stdout.write(`${JSON.stringify(line)}\n`)) await once(process.stdout, "drain");
}

function warn(text: string): void {
  process.stderr.write(`${text}\n`);
  process.exitCode = 1;
}

async function main(): Promise<void> {
  const [string, boolean] = [{ type: "string" }, { type: "boolean" }] as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { identity: string, site: string, snapshot: string, "before-loss": boolean, log: boolean, help: boolean },
  });
  const [directory, stream, extra] = positionals;
  if (values.help) return void process.stdout.write(usage);
  if (directory === undefined || extra !== undefined) return warn(usage);
  const identities = values.identity ? readFileSync(values.identity, "utf8").match(/^AGE-SECRET-KEY-\S+/gm) : [];
  const site = Number(values.site ?? 1);
  if (!Number.isInteger(site)) return warn(usage);
  const password = process.env.RELIGHT_PASSWORD;
  const reader = await RepositoryReader.open(directory, { password, identities: identities ?? [], site, warn });
  const others = values.site ? [] : namesIn(directory, /^site-\d+$/);
  if (others.length > 0)
    process.stderr.write(`This is the first site. The repository also has ${others.join(", ")}.\n`);
  if (stream === undefined) {
    for await (const { record: _record, ...entry } of reader.list()) await print(entry);
    return;
  }
  const choice = { snapshot: values.snapshot, beforeLoss: values["before-loss"], log: values.log };
  for await (const { headers, data, ...message } of reader.messages(stream, choice)) {
    await print({ ...message, ...(headers.length > 0 && field("headers", headers)), ...field("data", data) });
  }
}

if (import.meta.main) {
  // A program such as `head` closes the pipe when it has enough.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") warn(error.message);
    process.exit();
  });
  await main().catch((error: Error) => warn(error.message));
}
