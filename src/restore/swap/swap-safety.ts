import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { RepositoryJournal } from "../journal/repository-journal.ts";
import { inRepository } from "../journal/safety/in-repository.ts";
import { SafetyBackups } from "../journal/safety/safety-backups.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";

/** Where swaps keep the streams that they delete, and their notes of that. */
export interface SwapSafety {
  readonly journal: SwapJournal;
  readonly safety: SafetyBackups;
}

/** Both in a repository, so that any host can go on. Throws the repository's read errors. */
export async function safetyInRepository(session: Session, repository: Repository, tool: string): Promise<SwapSafety> {
  return {
    journal: await RepositoryJournal.open(repository, session),
    safety: new SafetyBackups([inRepository(session, { repository, tool })]),
  };
}

const nothing = async (): Promise<undefined> => {};

/** For a creation: it deletes only what a backup has, so it saves nothing and has nothing to note. */
export const noSafety: SwapSafety = {
  safety: new SafetyBackups([]),
  journal: {
    unfinished: nothing,
    hasNews: async () => false,
    lastRestore: () => undefined,
    begin: nothing,
    noteSaved: nothing,
    noteComplete: nothing,
    savedTimes: () => [],
    wayBack: () => undefined,
    withdraw: nothing,
    end: nothing,
    close: nothing,
  },
};
