import { createHash, randomBytes } from "node:crypto";
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileSystemError } from "../system/files/file-system-error.ts";
import { findStatePath, stateDirectory } from "../system/state-directory.ts";

/** The repository that this host writes to at a location. */
export interface TrustRecord {
  readonly location: string;
  readonly id: string;
  readonly encryption: string;
  readonly fingerprint: string;
  /** The fingerprint of a replacement that the operator has confirmed. The next write makes it the trusted one. */
  readonly confirmed?: string | undefined;
}

const directory = (): string => join(stateDirectory(), "repositories");

const pathOf = (location: string): string =>
  join(directory(), `${createHash("sha256").update(location).digest("hex")}.json`);

/** Undefined if the record is missing or unreadable: a host may have no home directory. */
export async function readTrustRecord(location: string): Promise<TrustRecord | undefined> {
  try {
    return parseRecord(await readFile(pathOf(location), "utf8"));
  } catch {
    return undefined;
  }
}

/** Skips unreadable records. */
export async function listTrustRecords(): Promise<readonly TrustRecord[]> {
  if (findStatePath("repositories") === undefined) return [];
  const names = await readdir(directory()).catch(() => []);
  const records = await Array.fromAsync(
    names.filter((name) => name.endsWith(".json")),
    (name) =>
      readFile(join(directory(), name), "utf8")
        .then(parseRecord)
        .catch(() => undefined),
  );
  return records.filter((record) => record !== undefined);
}

function parseRecord(text: string): TrustRecord | undefined {
  const record = JSON.parse(text) as TrustRecord;
  return [record.location, record.id, record.fingerprint].every((field) => typeof field === "string")
    ? record
    : undefined;
}

/** Replaces the record atomically, because a torn one would trust any repository. Throws FILE_SYSTEM. */
export const writeTrustRecord = async (record: TrustRecord): Promise<void> =>
  await replaceStateFile(pathOf(record.location), record);

/** Writes JSON atomically. Throws FILE_SYSTEM. */
export async function replaceStateFile(path: string, record: object): Promise<void> {
  const staged = `${path}.${randomBytes(6).toString("hex")}.partial`;
  try {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(staged, `${JSON.stringify(record)}\n`, { mode: 0o600, flush: true });
    await rename(staged, path);
  } catch (error) {
    await rm(staged, { force: true }).catch(() => {});
    throw fileSystemError(`cannot write ${path}`, error);
  }
}
