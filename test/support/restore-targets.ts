import { type ErrorCode, RelightError } from "../../src/errors.ts";
import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../src/jetstream/api-types.ts";
import { parseServerVersion } from "../../src/jetstream/server-version.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { KnownSite } from "../../src/repository/known-site.ts";
import { Repository } from "../../src/repository/repository.ts";
import { writeSite } from "../../src/repository/sites/site-list.ts";
import { snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import { encodeRecord, type StreamRecord } from "../../src/repository/snapshots/stream-record.ts";
import { unlimitedAccount } from "../../src/restore/plan/account-limits.ts";
import { RepositorySource } from "../../src/source/repository-source.ts";
import { plainState } from "../../src/source/stream-state.ts";
import { MemoryStore } from "./memory-store.ts";
import { entryOf, hoursAgo } from "./plain-catalogue.ts";

/** A replacement for any asynchronous method, which fails with this code. */
export const failingWith = (code: ErrorCode) => (): Promise<never> => Promise.reject(new RelightError(code, code));

export interface FakeAccount {
  readonly account?: string;
  /** The server's id, name and host. */
  readonly server?: string;
  readonly version?: string;
  readonly streams?: readonly StreamInfo[];
  /** The streams that are listed, but do not respond. */
  readonly missing?: readonly string[];
  /** These add to or override the server's greeting, the connection and the API. */
  readonly info?: object;
  readonly connection?: object;
  readonly api?: object;
}

/** A session that answers read requests about one account. It has no method that writes, unless `api` adds one. */
export function fakeAccountSession(fake: FakeAccount = {}): Session {
  const { account = "APP", server = "prod", version = "2.15.0", streams = [], missing = [] } = fake;
  const info = { server_id: `id-${server}`, server_name: server, jetstream: true, ...fake.info };
  const api = {
    account,
    info,
    prefix: "$JS.API",
    hostVersion: parseServerVersion(version),
    hostVersionIn: () => parseServerVersion(version),
    knowsHost: () => true,
    recordSurvey: () => {},
    // On a closed connection, stream locks only work within the process.
    connection: { info, getServer: () => `${server}.invalid:4222`, isClosed: () => true, ...fake.connection },
    accountInfo: async () => unlimitedAccount,
    streams: async () => ({ streams, missing }),
    findStream: async (name: string) => streams.find(({ config }) => config.name === name),
    ...fake.api,
  };
  return { api } as unknown as Session;
}

export const emptyRepository = (): Promise<Repository> => Repository.init(new MemoryStore(), undefined);

/** Records a site that runs on the fake server of the same name. Its id is its name too. */
export function recordSite(whole: Repository, number: number, name: string, fields: Partial<KnownSite> = {}) {
  const servers = [{ id: `id-${name}`, name, addresses: [`${name}.invalid:4222`] }];
  const stays = [{ since: hoursAgo(99), servers }];
  return writeSite(whole, { id: name, name, number, version: 0, isNamed: true, stays, ...fields });
}

/** Writes a snapshot of empty streams, by "ACCOUNT/STREAM", and returns a source for each. `age`: in hours. */
export async function writeEmptyBackups(
  repository: Repository,
  configs: Readonly<Record<string, Partial<StreamConfig>>>,
  age = 1,
): Promise<RepositorySource[]> {
  const started = hoursAgo(age);
  const writer = repository.recordWriter();
  const streams = await Array.fromAsync(Object.entries(configs), async ([key, settings]) => {
    const [account = "", stream = ""] = key.split("/");
    const content = { segments: [], pages: [], live: new SequenceRanges(), before: [], consumers: [] };
    const record = { account, stream, takenAt: started, config: { name: stream, ...settings }, ...content };
    return entryOf(stream, age, {
      account,
      record: await writer.add(encodeRecord(record as unknown as StreamRecord, [])),
    });
  });
  await writer.finish();
  const id = snapshotId(new Date(started));
  await repository.writeSnapshot({
    id,
    started,
    finished: started,
    streams,
    tool: "",
    server: "",
    unexpected: [],
    addedBytes: 0,
  });
  return streams.map((entry) => new RepositorySource(repository, plainState(entry)));
}
