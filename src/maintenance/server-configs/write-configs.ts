import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import type { RecordedSite } from "../../repository/sites/site-records.ts";
import type { Presence, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { confText } from "./conf-text.ts";
import { knownServers } from "./known-servers.ts";
import { type KnownServer, plainName, ServerConfig } from "./server-config.ts";

/** The configuration of one server of the new site. */
export interface ConfigFile {
  /** Without a directory. */
  readonly name: string;
  /** Of the old server. Empty if it is unknown. */
  readonly version: string;
  readonly text: string;
  /** What a person has to add, as sentences. */
  readonly lacks: readonly string[];
}

export interface WrittenConfig extends ConfigFile {
  /** The directory has another file of this name, which stays. */
  readonly isKept: boolean;
}

const unseenText =
  "set the listen address, users, limits and store_dir, and check the hub URLs (this leaf node did not share the system account)";
const clusterText = "add a cluster block (this leaf node shares its domain with other leaf nodes)";

/** One file for each server of a site, as far as the record and the backups know it. Pure. */
export function configFiles(
  site: RecordedSite,
  entries: readonly (Pick<StreamEntry, "account"> & Presence)[],
): readonly ConfigFile[] {
  const names = new AccountNames(site.accounts);
  const { seen, unseen } = knownServers(site, names, entries);
  const ofDomains = Map.groupBy(unseen, ({ domain }) => domain);
  const taken = new Map<string, number>();
  const fileOf = (server: KnownServer, first: readonly string[]): ConfigFile => {
    const config = new ServerConfig(site, names, server);
    const lacks = [...first, ...config.lacks];
    const stem = plainName(server.isNamed ? server.name : "server").slice(0, 200);
    // Some volumes do not tell upper from lower case.
    const count = (taken.get(stem.toLowerCase()) ?? 0) + 1;
    taken.set(stem.toLowerCase(), count);
    const head = [
      `Generated from a backup${server.version && ` of nats-server ${server.version}`}. Addresses are those of the original servers.`,
      ...lacks.map((text) => `To do: ${text}.`),
    ];
    const text = `${head.map((line) => `# ${line.replace(/\s/g, " ")}\n`).join("")}\n${confText(config.conf)}`;
    return { name: `${stem}${count > 1 ? `.${count}` : ""}.conf`, version: server.version, text, lacks };
  };
  const isInCluster = ({ domain }: KnownServer): boolean => domain !== null && (ofDomains.get(domain)?.length ?? 0) > 1;
  return [
    ...seen.map((server) => fileOf(server, [])),
    ...unseen.map((server) => fileOf(server, isInCluster(server) ? [unseenText, clusterText] : [unseenText])),
  ];
}

/** Replaces no file, because somebody may have completed it. Throws FILE_SYSTEM. */
export async function writeConfigs(directory: string, files: readonly ConfigFile[]): Promise<WrittenConfig[]> {
  const write = async (file: ConfigFile): Promise<WrittenConfig> => {
    const path = join(directory, file.name);
    try {
      await writeFile(path, file.text, { flag: "wx" });
      return { ...file, isKept: false };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      return { ...file, isKept: (await readFile(path, "utf8")) !== file.text };
    }
  };
  const failure = fileSystemFailure(`cannot write the server configuration to ${directory}`);
  await makeDirectory(directory).catch(failure);
  return await Array.fromAsync(files, write).catch(failure);
}
