import assert from "node:assert/strict";
import { join } from "node:path";
import { commandsIn } from "../../../src/hints/read-hint.ts";
import { AgentProcess } from "../agent-process.ts";
import type { RelightRun } from "../relight-process.ts";
import { type Place, read, type SharedRepository } from "../sites.ts";
import { type Content, StoredSnapshots, storyStreams } from "./stored-snapshots.ts";

/** A server. Its messages begin with its `mark`. */
export interface Host {
  readonly place: Place;
  readonly owner: Site;
  mark: string;
  /** The name that its cron job and its agent's file give. */
  flag: string | undefined;
  isUp: boolean;
}

/** A site as its people know it. */
export interface Site {
  readonly label: string;
  readonly serverName: string | undefined;
  /** What the repository calls it. */
  name: string;
  /** The server that really is the site. */
  host: Host;
  /** What that server had at its last backup under the site's name. */
  backedUp: readonly string[];
  /** Messages of others that somebody has brought here with both names. */
  readonly invited: Set<string>;
}

export const liveContent = async ({ place }: Host): Promise<Content> =>
  Object.fromEntries(await Array.fromAsync(storyStreams, async (stream) => [stream, await read(place.url, stream)]));

export const liveTexts = async (host: Host): Promise<readonly string[]> =>
  Object.values(await liveContent(host)).flat();

/** The words of a suggested command, without the flags for the repository and the server. */
const wordsOf = (command: string): string => command.replace(/^relight | -r .*$/g, "").replaceAll("'", "");

/** Runs the commands, and follows their advice. It knows which servers are production, but may use the wrong address. */
export class Operator {
  readonly stored: StoredSnapshots;
  readonly hosts: Host[] = [];
  readonly sites: Site[] = [];
  readonly counts = { advice: 0, answers: 0, losses: 0 };
  readonly #shared: SharedRepository;
  readonly #log: string[];
  readonly #pick: <One>(some: readonly One[]) => One;

  constructor(shared: SharedRepository, log: string[], pick: <One>(some: readonly One[]) => One) {
    this.#shared = shared;
    this.#log = log;
    this.#pick = pick;
    this.stored = new StoredSnapshots(shared.address);
  }

  async run(host: Host | undefined, words: string): Promise<RelightRun> {
    const result = await this.#shared.run(host?.place, words);
    const where = host ? `${host.mark} at ${host.place.url}` : "-";
    this.#log.push(`  ${where}: ${words} => ${result.code} ${result.stderr.trim().split("\n", 3).join(" | ")}`);
    assert.doesNotMatch(result.stderr, /INTERNAL|Report this as a bug/);
    return result;
  }

  /** Pastes each undo and restore into a shell that is connected to any server. */
  async follow(printed: string): Promise<void> {
    for (const command of commandsIn(printed).filter((one) => /^relight (?:undo|restore) /.test(one))) {
      await this.run(this.#pick(this.hosts.filter(({ isUp }) => isUp)), `${wordsOf(command)} --yes`);
      this.counts.advice++;
    }
  }

  /** Backs up as the host's cron job does. Returns the exit code. */
  async backUp(host: Host): Promise<number | null> {
    const before = new Set(this.stored.contents.keys());
    const content = await liveContent(host);
    const result = await this.run(host, `backup --allow-empty${host.flag ? ` --site ${host.flag}` : ""}`);
    const id = /^Snapshot (\S+):/m.exec(result.stdout)?.[1];
    if (id && !before.has(id)) this.stored.contents.set(id, content);
    const { snapshots } = await this.#shared.json<"snapshots">(undefined, "snapshots");
    const site = snapshots.find((one) => one.id === id)?.site;
    // A restore may have found the loss first. The backup then only repeats it, and the status has the alarm.
    const repeatsLoss = result.code === 0 && /relight (?:undo|restore) /.test(result.stdout);
    const { alarms = [] } = repeatsLoss ? await this.#shared.json<"status">(undefined, `status --site ${site}`) : {};
    const isLoud = result.code !== 0 || alarms.some(({ kind }) => kind === "history");
    await this.#judge(host, content, { site, isLoud });
    await this.#react(host, result.stdout + result.stderr);
    return result.code;
  }

  /** Lets an agent run until it has made a backup. The host must have new messages. */
  async runAgent(host: Host): Promise<void> {
    const content = await liveContent(host);
    const settings = [`server: ${host.place.url}`, `repository: ${this.#shared.address}`, "rpo: 1h"];
    const rest = [
      "drill: false",
      "listen: 127.0.0.1:0",
      "backup:",
      "  every: 1s",
      ...(host.flag ? [`site: ${host.flag}`] : []),
    ];
    const file = join(this.#shared.directory, "agent.yaml");
    await using agent = new AgentProcess(this.#shared.directory, file, [...settings, ...rest]);
    await agent.says("backup");
    await agent.stop();
    const { snapshots } = await this.#shared.json<"snapshots">(undefined, "snapshots");
    const site = snapshots.at(-1)?.site;
    const { alarms } = await this.#shared.json<"status">(undefined, `status --site ${site}`);
    this.#log.push(
      `  ${host.mark} at ${host.place.url}: agent => ${site}: ${alarms.map(({ text }) => text).join(" | ")}`,
    );
    await this.#judge(host, content, {
      site,
      isLoud: alarms.some(({ kind }) => kind === "history" || kind === "site"),
    });
    await this.follow(alarms.map(({ cure }) => cure).join("\n"));
    // The agent's backup may have taken the site over, and its people back up production soon after.
    if (host !== host.owner.host && site === host.owner.name) await this.backUp(host.owner.host);
  }

  async #judge(host: Host, content: Content, run: { readonly site: string | undefined; readonly isLoud: boolean }) {
    const { owner } = host;
    if (host !== owner.host) return;
    const texts = Object.values(content).flat();
    const lost = owner.backedUp.filter((text) => !texts.includes(text));
    if (lost.length > 0) this.counts.losses++;
    assert.ok(lost.length === 0 || run.isLoud, `${owner.label} has lost ${lost.join(", ")}, and nothing says so`);
    if (run.site === owner.name) owner.backedUp = texts;
  }

  async #react(host: Host, printed: string): Promise<void> {
    const { owner } = host;
    if (host !== owner.host && /If the previous servers are still in use/.test(printed)) await this.backUp(owner.host);
    if (
      host === owner.host &&
      /If these servers have (?:permanently )?replaced|If site \S+ has moved to these servers/.test(printed)
    ) {
      await this.move(owner);
    }
    await this.follow(printed);
  }

  /** Says where a site is, and backs it up there. */
  async move(site: Site): Promise<void> {
    assert.equal((await this.run(site.host, `site move ${site.name} --yes`)).code, 0);
    await this.#backUpDecided(site);
  }

  async #backUpDecided(site: Site): Promise<void> {
    await this.backUp(site.host);
    const { snapshots } = await this.#shared.json<"snapshots">(undefined, `snapshots --site ${site.name}`);
    const newest = this.stored.contents.get(snapshots.at(-1)?.id ?? "");
    assert.deepEqual(
      Object.values(newest ?? {})
        .flat()
        .filter((text) => !site.backedUp.includes(text)),
      [],
    );
  }

  /** Answers each open question truthfully, with one of the commands that it prints. */
  async answer(): Promise<void> {
    for (let round = 0; ; round++) {
      const { sites, site_questions: questions = [] } = await this.#shared.json<"site ls">(undefined, "site ls");
      const realOf = (asker: string): Site | undefined => {
        const address = sites.find(({ name }) => name === asker)?.servers[0]?.addresses.at(-1) ?? "nowhere";
        return this.sites.find(({ host }) => host.place.url.endsWith(address));
      };
      const [first] = questions;
      const isTrue = (one: (typeof questions)[number]): boolean =>
        one.other_site === first?.other_site && realOf(one.site)?.name === one.other_site;
      const question = (/review them first/.test(first?.hint ?? "") && questions.find(isTrue)) || first;
      if (question === undefined) return;
      assert.ok(round < 8, `the answers do not end the question: ${question.text}`);
      this.#log.push(`  ${question.text}`);
      const claimed = this.sites.find(({ name }) => name === question.other_site);
      const real = realOf(question.site);
      const answers = commandsIn(question.hint).map(wordsOf);
      const [keep = "", move = ""] = ["site keep", "site move"].map((name) =>
        answers.find((words) => words.startsWith(name)),
      );
      const hasMoved = claimed !== undefined && real === claimed;
      assert.equal((await this.run(undefined, hasMoved ? `${move} --yes` : keep)).code, 0);
      this.counts.answers++;
      if (hasMoved) await this.#backUpDecided(claimed);
      else if (real && real.name !== question.site) await this.move(real);
    }
  }
}
