import { restoreKinds } from "../../../maintenance/history/history-entries.ts";
import { listHistory } from "../../../maintenance/history/history-records.ts";
import type { Repository } from "../../../repository/repository.ts";
import { readAhead } from "../../../system/in-parallel.ts";

/** The start or the end of a job of the web UI. */
export interface Change {
  /** The same at its beginning and its end. */
  readonly id: string;
  readonly user: string;
  readonly what: string;
  /** The same on the command line. */
  readonly command: string;
  readonly state: "begun" | "done" | "failed";
  readonly text: string;
}

export interface NotedChange extends Change {
  readonly time: Date;
}

const states = { started: "begun", ok: "done", incomplete: "done", failed: "failed" } as const;

/** The web UI's part of the audit log, oldest first. Throws the store's errors. */
export async function listChanges(repository: Repository): Promise<readonly NotedChange[]> {
  const listed = await listHistory(repository, { kinds: [...restoreKinds, "release"] });
  const changes = (await Array.fromAsync(readAhead(listed, 8, ({ read }) => read()))).flatMap((record) => {
    if (!record?.web) return [];
    const { at, operation: id, by, web, result } = record;
    const { what, command, text } = web;
    return { time: new Date(at), id, user: by?.user ?? "", what, command, state: states[result], text };
  });
  // A short job can start and end at the same time by the store's clock.
  const rank = ({ state }: Change): number => Number(state !== "begun");
  return changes.sort((a, b) => Number(a.time) - Number(b.time) || rank(a) - rank(b));
}
