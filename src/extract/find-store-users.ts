import { readdirSync, readFileSync, readlinkSync, type Stats } from "node:fs";
import { readdir, readFile, readlink, stat } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, sep } from "node:path";
import { pause } from "../system/until.ts";
import { readCommandLine, readConfigText } from "./server-stores.ts";
import { jetStreamDirectory } from "./store-layout.ts";

/** A process that uses a store directory, or may use it. */
export interface StoreUser {
  readonly pid: number;
  readonly program: string;
  /** The evidence, as a text that continues after "it". */
  readonly evidence: string;
}

export interface StoreUsers {
  /** False if the system cannot tell which processes use a directory. */
  readonly checked: boolean;
  readonly inUse: readonly StoreUser[];
  /** Servers whose store is not known. */
  readonly unclear: readonly StoreUser[];
}

/**
 * Finds processes on this machine that use a store directory. A nats-server has no lock file, and no open files in an
 * idle store, so this also reads the arguments and configuration of every nats-server.
 * It needs /proc, so it only works on Linux. It does not find servers on other machines or in containers that are not
 * visible.
 */
export async function findStoreUsers(directory: string, proc = "/proc"): Promise<StoreUsers> {
  const inUse: StoreUser[] = [];
  const unclear: StoreUser[] = [];
  const wanted = await stat(directory).catch(() => undefined);
  const names = await readdir(proc).catch((): string[] => []);
  const pids = names.filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid);
  if (pids.length === 0) return { checked: false, inUse, unclear };
  for (const pid of pids) {
    const at = join(proc, pid);
    const args = (tried(() => readFileSync(join(at, "cmdline"), "utf8")) ?? "").split("\0").slice(0, -1);
    const program = basename(
      (tried(() => readlinkSync(join(at, "exe"))) ?? args[0] ?? "").replace(/ \(deleted\)$/, ""),
    );
    const user = (evidence: string): StoreUser => ({ pid: Number(pid), program, evidence });
    const opened = openBelow(at, join(directory, jetStreamDirectory));
    if (opened) {
      inUse.push(user(`open file: ${opened}`));
      continue;
    }
    if (!/^nats-server/.test(program) && !/^nats-server/.test(basename(args[0] ?? ""))) continue;
    let stores = await processStores(at, args);
    if (stores === undefined) {
      // The process may just be ending: check again a moment later.
      await pause({}, endingMs);
      if (!(await isAlive(at))) continue;
      stores = await processStores(at, args);
    }
    if (stores === undefined) unclear.push(user("cannot read its arguments or configuration"));
    for (const store of stores ?? []) {
      if (store.path.startsWith("$")) unclear.push(user(`store_dir is set by the variable ${store.path}`));
      // A process in a container sees other paths, so compare the directories themselves.
      else if (await isSame(join(at, "root", store.path), wanted, store.path === directory)) {
        inUse.push(user(`store_dir from ${store.from}`));
        break;
      }
    }
  }
  return { checked: true, inUse, unclear };
}

const endingMs = 200;

/** False for a process that has ended, or is a zombie. */
async function isAlive(at: string): Promise<boolean> {
  const text = await readFile(join(at, "stat"), "utf8").catch(() => "");
  const state = /\) (\S)/.exec(text)?.[1];
  return state !== undefined && state !== "Z" && state !== "X";
}

/** Skips links that cannot be read. */
function openBelow(at: string, directory: string): string | undefined {
  const files = tried(() => readdirSync(join(at, "fd"))) ?? [];
  return files
    .map((name) => tried(() => readlinkSync(join(at, "fd", name))))
    .find((path) => path?.startsWith(directory + sep));
}

/** For reads of /proc. They are synchronous, because there are thousands, and each takes only microseconds. */
function tried<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

async function isSame(path: string, wanted: Stats | undefined, sameName: boolean): Promise<boolean> {
  try {
    const found = await stat(path);
    return wanted !== undefined && found.dev === wanted.dev && found.ino === wanted.ino;
  } catch {
    // The files of another user's process cannot be read, so compare the paths.
    return sameName;
  }
}

/** The default store of nats-server, in the system's temporary directory. */
const defaultStore = "nats";

interface NamedStore {
  /** An absolute path, or a variable without a value. */
  readonly path: string;
  readonly from: string;
}

/**
 * The stores that a nats-server may use, according to its arguments and the current configuration file; undefined if
 * they cannot be read. `at`: the directory of the process in /proc.
 */
async function processStores(at: string, args: readonly string[]): Promise<readonly NamedStore[] | undefined> {
  const cwd = await readlink(join(at, "cwd")).catch(() => undefined);
  if (args.length === 0 || cwd === undefined) return undefined;
  const environment = await readFile(join(at, "environ"), "utf8").catch(() => "");
  const variable = (name: string): string | undefined =>
    environment
      .split("\0")
      .find((entry) => entry.startsWith(`${name}=`))
      ?.slice(name.length + 1);
  const absolute = (path: string): string => {
    const value = path.startsWith("$") ? (variable(path.slice(1)) ?? path) : path;
    return value.startsWith("$") || isAbsolute(value) ? value : join(cwd, value);
  };
  const { storeDirectory, configFile } = readCommandLine(args.slice(1));
  if (storeDirectory !== undefined) return [{ path: absolute(storeDirectory), from: "the command line" }];
  const stores: NamedStore[] = [];
  const files = configFile === undefined ? [] : [absolute(configFile)];
  for (let index = 0; index < files.length && index < 100; index++) {
    const file = files[index] as string;
    const text = await readFile(join(at, "root", file), "utf8").catch(() => undefined);
    if (text === undefined) return undefined;
    const { storeDirectories, includes } = readConfigText(text);
    stores.push(...storeDirectories.map((path) => ({ path: absolute(path), from: `configuration file ${file}` })));
    files.push(...includes.map((path) => (isAbsolute(path) ? path : join(dirname(file), path))));
  }
  if (stores.length > 0) return stores;
  return [{ path: join(variable("TMPDIR") ?? "/tmp", defaultStore), from: "the server defaults" }];
}
