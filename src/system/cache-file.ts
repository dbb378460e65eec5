// Files in the cache directory. Nothing here may fail a command, and nothing that another user can write is read.
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";

/** Undefined if the file is missing, unreadable or not private. A kill or a full disk can leave it truncated. */
export function readCacheFile(path: string): Buffer | undefined {
  return ignoringFailure(() => {
    if (!isPrivate(statSync(dirname(path)))) return undefined;
    const descriptor = openSync(path, "r");
    try {
      return isPrivate(fstatSync(descriptor)) ? readFileSync(descriptor) : undefined;
    } finally {
      closeSync(descriptor);
    }
  });
}

/** `content` is called only if the file can be written. */
export function writeCacheFile(path: string, content: () => Uint8Array): void {
  ignoringFailure(() => {
    if (!makePrivateDirectory(dirname(path))) return;
    // An existing file would keep its owner and mode. On a read-only disk this fails before the work.
    rmSync(path, { force: true });
    writeFileSync(path, "", { mode: 0o600, flag: "wx" });
    writeFileSync(path, content(), { mode: 0o600 });
  });
}

/** False in another user's directory, as after `sudo` has kept HOME: that user could not remove what root creates. */
function makePrivateDirectory(directory: string): boolean {
  let nearest = directory;
  while (!existsSync(nearest) && nearest !== dirname(nearest)) nearest = dirname(nearest);
  if (!isOwn(statSync(nearest))) return false;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return isPrivate(statSync(directory));
}

/** Windows has no such owners and modes. Its profile directories are closed to other users. */
const isOwn = ({ uid }: Stats): boolean => process.geteuid === undefined || uid === process.geteuid();
const isPrivate = (status: Stats): boolean => isOwn(status) && (!process.geteuid || (status.mode & 0o022) === 0);

function ignoringFailure<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
