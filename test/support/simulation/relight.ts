import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { userLine } from "../../../src/web/server/access/passwords.ts";
import { runRelightOf } from "../relight-process.ts";
import type { Place, Policy, Rules, Setup, StreamSpec } from "./history.ts";
import { type Servers, userOf } from "./servers.ts";

export const dayMs = 86_400_000;
export const webLogin = { user: "operator", password: "correct horse" };
let usersFile: Promise<string> | undefined;

/** A finished command. `Summary`: the fields that the caller reads of its last JSON line. */
export interface Ran<Summary = object> {
  readonly args: readonly string[];
  readonly code: number;
  /** Every JSON line. */
  readonly lines: readonly Readonly<Record<string, unknown>>[];
  readonly summary: Partial<Summary> & {
    readonly error?: { readonly code: string; readonly message: string; readonly hint?: string };
  };
  /** For the transcript. */
  readonly brief: string;
}

/** The backup host: Relight's files, its clock and its command line. Nothing else of Relight is used. */
export class RelightHost {
  readonly build: string;
  readonly home: string;
  readonly repository: string;
  readonly copy: string;
  readonly configFile: string;
  /** The configuration before the last policy edit, as a forgotten cron host has it. */
  readonly staleConfigFile: string;
  webPort = 0;
  webhook: string | undefined;
  readonly #setup: Setup;
  readonly #servers: Servers;
  readonly #transcript: string[];
  readonly #jumps: [realMs: number, offsetMs: number][] = [];

  constructor(
    setup: Setup,
    servers: Servers,
    { build, home, transcript }: { build: string; home: string; transcript: string[] },
  ) {
    this.#setup = setup;
    this.#servers = servers;
    this.#transcript = transcript;
    this.build = build;
    this.home = home;
    this.repository = join(home, "repository");
    this.copy = join(home, "offsite");
    this.configFile = join(home, "relight.yaml");
    this.staleConfigFile = join(home, "stale.yaml");
  }

  get places(): Place[] {
    return [...new Set(this.#setup.streams.map(({ place }) => place))];
  }

  contextOf(place: Place | "system"): string {
    return join(this.home, `${place.toLowerCase()}.json`);
  }

  /** The account as Relight names it, without a domain. */
  accountOf({ place }: Pick<StreamSpec, "place">): string {
    return place === "SHOP" ? "SHOP" : this.#servers.accountName;
  }

  async install(): Promise<void> {
    await mkdir(this.home, { recursive: true });
    const url = this.#servers.entryUrls.join(",");
    for (const place of [...this.places, "system"] as const) {
      const user = place === "system" ? "sys" : userOf(place);
      const context = { url, user, password: user, ...(place === "LEAF" && { jetstream_domain: "leaf" }) };
      await writeFile(this.contextOf(place), JSON.stringify(context));
    }
    if (this.#setup.hasAgent) {
      usersFile ??= userLine(webLogin.user, webLogin.password);
      await writeFile(join(this.home, "users"), `${await usersFile}\n`);
      [this.webPort = 0] = await freePorts(1);
    }
    await this.configure(this.#setup.policy, this.#setup.policy);
    for (const repository of this.#setup.hasCopy ? [this.repository, this.copy] : [this.repository])
      await this.run(["init", "--no-encryption", "--repository", repository]);
  }

  async configure(policy: Policy, stalePolicy: Policy): Promise<void> {
    await writeFile(this.configFile, JSON.stringify(this.#settings(policy)));
    await writeFile(this.staleConfigFile, JSON.stringify(this.#settings(stalePolicy)));
  }

  #settings({ global, perStream }: Policy): object {
    const { streams, hasAgent, hasCopy } = this.#setup;
    const retention = (rules: Rules): object => ({
      ...rules,
      keep_within: rules.keep_within && `${rules.keep_within}d`,
    });
    const targets = streams.flatMap(({ name, isFollowed }) => {
      const rules = perStream[name];
      return rules || isFollowed
        ? [[name, { retention: rules && retention(rules), rpo: isFollowed ? "30s" : undefined }]]
        : [];
    });
    const ofAgent = {
      backup: { every: "5m" },
      listen: `127.0.0.1:${this.webPort}`,
      web: { users_file: "users", allow: ["backup", "restore"] },
      alarms: { webhook: this.webhook },
      copies: hasCopy ? { offsite: { repository: this.copy } } : undefined,
    };
    return {
      context: this.places.map((place) => this.contextOf(place)),
      repository: this.repository,
      drill: false,
      retention: retention(global),
      targets: targets.length > 0 ? Object.fromEntries(targets) : undefined,
      expect_deletions: streams.some(({ isTenant }) => isTenant) ? ["TENANT_*"] : undefined,
      ...(hasAgent && ofAgent),
    };
  }

  get offsetMs(): number {
    return this.#jumps.at(-1)?.[1] ?? 0;
  }

  /** The time on this host, in ms since 1970. */
  now(): number {
    return Date.now() + this.offsetMs;
  }

  skipDays(days: number): void {
    this.#jumps.push([Date.now(), this.offsetMs + days * dayMs]);
  }

  get variables(): Record<string, string> {
    return {
      RELIGHT_CONFIG: this.configFile,
      NODE_OPTIONS: ["shift-clock.ts", "hold-backup.ts"]
        .map((name) => `--import=${new URL(name, import.meta.url)}`)
        .join(" "),
      SIMULATED_JUMPS: JSON.stringify(this.#jumps),
      TZ: "UTC",
    };
  }

  /** Runs a command with `--json`. `isQuiet`: it only observes, so the transcript leaves it out. */
  async run<Summary>(
    args: readonly string[],
    { isQuiet = false, configFile = this.configFile, variables: extraVariables = {} } = {},
  ): Promise<Ran<Summary>> {
    const variables = { ...this.variables, ...extraVariables, RELIGHT_CONFIG: configFile };
    const { code, stdout, stderr } = await runRelightOf(this.build, this.home, [...args, "--json"], variables);
    const lines = stdout.split("\n").flatMap((line) => (line.startsWith("{") ? JSON.parse(line) : []));
    const summary = lines.at(-1) ?? {};
    const problem = summary.error ? `${summary.error.code}: ${summary.error.message}` : "";
    const brief = `relight ${args.join(" ")} -> ${code} ${lines.length > 0 ? problem : stderr.trim()}`.replaceAll(
      this.home,
      "~",
    );
    const streamErrors = (Array.isArray(summary.streams) ? summary.streams : []).flatMap(({ error }: Ran["summary"]) =>
      error ? `      ${error.code}: ${error.message}` : [],
    );
    if (!isQuiet) this.#transcript.push(`    ${brief}`, ...streamErrors);
    if (process.env.RELIGHT_SHOW_OUTPUT && !isQuiet) this.#transcript.push(`      ${JSON.stringify(summary)}`);
    return { args, code: code ?? -1, lines, summary, brief };
  }

  /** The names in a folder of the repository. */
  async list(folder: "packs" | "snapshots"): Promise<string[]> {
    const entries = await readdir(join(this.repository, folder), { recursive: true, withFileTypes: true }).catch(
      () => [],
    );
    return entries.flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : [])).sort();
  }
}
