import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { MalformedBytes } from "../formats/byte-reader.ts";
import { decodeStreamMeta } from "../formats/filestore/meta-inf.ts";
import { fileSystemFailure } from "../system/files/file-system-error.ts";
import type { StoreState, StoreStream } from "./extract-plan.ts";
import { findStoreUsers } from "./find-store-users.ts";
import { jetStreamDirectory, raftDirectory, streamsDirectory } from "./store-layout.ts";

type StreamFiles = StoreStream & Pick<StoreState, "encrypted" | "indexed">;

/**
 * By path: the streams that one run has already read. Without it, extracting n streams reads n² directories. Only a
 * running server changes an existing stream, and each observation looks for one.
 */
export type StreamCache = Map<string, StreamFiles>;

/** Reads the state of a store directory. Throws FILE_SYSTEM. */
export async function observeStore(path: string, account: string, cache: StreamCache = new Map()): Promise<StoreState> {
  return await observe(path, account, cache).catch(fileSystemFailure(`cannot inspect ${path}`));
}

async function observe(path: string, account: string, cache: StreamCache): Promise<StoreState> {
  const directory = await realpath(path).catch(() => path);
  const names = await namesIn(directory);
  const jetstream = join(directory, jetStreamDirectory);
  const accounts = (await namesIn(jetstream)) ?? [];
  const streams = join(jetstream, account, streamsDirectory);
  const found: StreamFiles[] = [];
  for (const name of (await namesIn(streams)) ?? []) {
    const streamPath = join(streams, name);
    const stream = cache.get(streamPath) ?? (await readStreamFiles(streamPath, name));
    cache.set(streamPath, stream);
    found.push(stream);
  }
  return {
    directory,
    kind: await kindOf(directory, names),
    raft: await raftIn(jetstream, accounts),
    accounts,
    streams: found.map(({ name, subjects }) => ({ name, subjects })),
    encrypted: found.some(({ encrypted }) => encrypted),
    indexed: found.some(({ indexed }) => indexed),
    owner: await ownerOf([streams, join(jetstream, account), jetstream, directory]),
    users: await findStoreUsers(directory),
  };
}

async function readStreamFiles(path: string, name: string): Promise<StreamFiles> {
  return {
    name,
    encrypted: ((await namesIn(path)) ?? []).includes("meta.key"),
    indexed: ((await namesIn(join(path, "msgs"))) ?? []).includes("index.db"),
    subjects: await subjectsOf(join(path, "meta.inf")),
  };
}

async function kindOf(directory: string, names: readonly string[] | undefined): Promise<StoreState["kind"]> {
  if (names === undefined) return "missing";
  if (names.includes(jetStreamDirectory)) return "store";
  const visible = names.filter((name) => !name.startsWith(".") && name !== "lost+found");
  if (visible.length === 0) return "empty";
  for (const name of visible) {
    const inside = (await namesIn(join(directory, name))) ?? [];
    if (inside.includes(streamsDirectory) || inside.includes(raftDirectory)) return "inside";
  }
  return "other";
}

async function raftIn(jetstream: string, accounts: readonly string[]): Promise<string | undefined> {
  for (const account of accounts) {
    const inside = (await namesIn(join(jetstream, account))) ?? [];
    if (inside.includes(raftDirectory)) return join(jetStreamDirectory, account, raftDirectory);
  }
  return undefined;
}

async function subjectsOf(path: string): Promise<readonly string[] | undefined> {
  try {
    const { subjects } = decodeStreamMeta(await readFile(path)).config;
    return Array.isArray(subjects) ? subjects.map(String) : [];
  } catch (error) {
    if (error instanceof MalformedBytes || (error as NodeJS.ErrnoException).syscall) return undefined;
    throw error;
  }
}

/** The owner of the innermost existing directory, which is the user of the server. */
async function ownerOf(paths: readonly string[]): Promise<StoreState["owner"]> {
  if (process.getuid === undefined) return undefined;
  for (const path of paths) {
    const found = await stat(path).catch(() => undefined);
    if (found) return { uid: found.uid, gid: found.gid };
  }
  return undefined;
}

/** Undefined where there is no such directory. */
async function namesIn(path: string): Promise<string[] | undefined> {
  try {
    return await readdir(path);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
