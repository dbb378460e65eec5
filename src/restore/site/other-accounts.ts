import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import { anySequenceReused } from "../merge/renumbered-jobs.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { saveAndDeleteCopy } from "../swap/save-and-delete.ts";
import { safetyInRepository } from "../swap/swap-safety.ts";
import { type ExternalCopy, readExternalCopies } from "../target/read-external-copies.ts";
import type { SiteRun } from "./site-run.ts";
import type { Link, SiteStream } from "./site-streams.ts";

const isExternal = ({ source, isCertain }: Link): boolean => Boolean(source.external) && isCertain;

/** The relatives that the streams of one step have in other accounts and domains. It closes the sessions to them. */
export class OtherAccounts implements Elsewhere, AsyncDisposable {
  copies: Elsewhere["copies"] = [];
  warnings: Elsewhere["warnings"] = new Map();
  readonly renumbered = new Map<string, Renumbering>();
  readonly #run: SiteRun;
  readonly #streams: readonly SiteStream[];
  readonly #isDone: (stream: SiteStream) => boolean;
  readonly #sessions = new Map<string, Promise<Session>>();

  /** `isDone`: whether this run has dealt with a stream already. */
  constructor(run: SiteRun, streams: readonly SiteStream[], isDone: (stream: SiteStream) => boolean) {
    this.#run = run;
    this.#streams = streams;
    this.#isDone = isDone;
  }

  /** Finds the live copies, and what merges have done to the origins. Throws CANCELLED, and the repository's errors. */
  async look(isMerge: boolean): Promise<void> {
    const run = this.#run;
    const links = this.#streams.flatMap(({ copies }) => copies).filter(isExternal);
    const liveLinks = links.filter(({ copy }) => isMerge || !this.#isDone(copy));
    const candidates = Array.from(
      Map.groupBy(liveLinks, (link) => link.copy),
      ([copy, linksOfCopy]): ExternalCopy => ({
        accountName: copy.name.slice(0, -copy.stream.length - 1),
        stream: copy.stream,
        // A copy that this run restores has its own result.
        origins: copy.isMeant ? [] : linksOfCopy.map(({ origin }) => origin.stream),
        isOrigin: (source) => linksOfCopy.some((link) => originInHeaders(link.source) === originInHeaders(source)),
        open: async () => (await this.#open(copy)).api,
        openSession: () => this.#open(copy),
      }),
    );
    const external = await readExternalCopies(candidates, run.options.signal);
    this.copies = external.copies;
    this.warnings = external.warnings;
    const origins = isMerge ? this.#streams.flatMap((siteStream) => siteStream.origins).filter(isExternal) : [];
    if (origins.length > 0) await run.readRecords();
    for (const { origin, source } of origins) {
      const moved = run.restoresOf(origin).at(-1)?.renumbered;
      if (moved) this.renumbered.set(originInHeaders(source), { ...moved, since: BigInt(moved.since) });
    }
  }

  async takeCopiesAway(stream: string, isRenumbered: boolean): Promise<readonly string[]> {
    const links = this.#streams.find((siteStream) => siteStream.stream === stream)?.copies.filter(isExternal) ?? [];
    for (const { copy } of links) await this.#takeAway(copy, isRenumbered, new Set(this.#streams));
    return links
      .filter(({ copy }) => this.#run.takenAway.has(copy) && !this.#isDone(copy))
      .map(({ copy }) => copy.name);
  }

  wasTakenAway(stream: string): boolean {
    return this.#streams.some((siteStream) => siteStream.stream === stream && this.#run.takenAway.has(siteStream));
  }

  /**
   * Saves and deletes a copy before its origin is merged. A later step of this run restores it. Left in place, a copy
   * that was recreated since its backup would store the restored messages after its newer ones.
   *
   * Its own copies are deleted first. `path` holds the streams above it, to break cycles.
   */
  async #takeAway(copy: SiteStream, isRenumbered: boolean, path: ReadonlySet<SiteStream>): Promise<void> {
    const run = this.#run;
    const willBeMerged = run.choices.ifExists === "merge" && copy.isMeant && !this.#isDone(copy);
    if (!willBeMerged || path.has(copy)) return;
    const saveAndDelete = async (): Promise<void> => {
      const session = await this.#open(copy).catch(ignoreUnlessCancelled);
      const info = await session?.api.findStream(copy.stream).catch(ignoreUnlessCancelled);
      if (!session || !info) return;
      const mustRenumber = isRenumbered && Boolean(info.config.mirror);
      if (!mustRenumber && (await run.judge(session, copy, info)) === "back") return;
      for (const next of copy.copies) await this.#takeAway(next.copy, mustRenumber, new Set([...path, copy]));
      const { repository, tool, signal, clock } = run.options;
      using lock = new StreamLock(run.options, session.api);
      await lock.take([copy.stream]);
      const job = { ...(await safetyInRepository(session, repository.target, tool)), session, lock };
      const isContinued = (await job.journal.unfinished(copy.stream)) !== undefined;
      const entry = { config: withoutAside(info.config), backups: copy.states.map((state) => run.sourceOf(state)) };
      const keepsSequences = Boolean(info.config.mirror) && !isRenumbered;
      const acceptsLateAcks = run.choices.append === false;
      const reuse = keepsSequences || acceptsLateAcks ? undefined : anySequenceReused;
      const { deleted } = await saveAndDeleteCopy({ signal, clock }, job, { entry, live: info, isContinued, reuse });
      run.takenAway.set(copy, deleted[0] && placeFields(deleted[0].taken.saved.place).safetySnapshot);
    };
    // Concurrent steps may share a copy, so their attempts are serialized.
    const taking = (run.takingAway.get(copy) ?? Promise.resolve()).then(saveAndDelete, saveAndDelete);
    run.takingAway.set(copy, taking);
    await taking;
  }

  #open({ account }: SiteStream): Promise<Session> {
    const run = this.#run;
    // A leaf node with live copies may connect only now, after the push.
    const session =
      this.#sessions.get(account) ??
      (run.live.has(account) && run.lacking.has(splitIdentity(account).account)
        ? run.openWhenReady(account, [])
        : run.open(account));
    this.#sessions.set(account, session);
    return session;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const opening of this.#sessions.values())
      await (await opening.catch(() => undefined))?.[Symbol.asyncDispose]();
  }
}
