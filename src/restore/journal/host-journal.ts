import { readBackup } from "../../archive/read-backup.ts";
import { directorySources } from "../../source/directory-source.ts";
import type { OpenNote, PendingRestores } from "./pending/pending-restores.ts";
import { placeText, type SavedStream } from "./safety/saved-stream.ts";
import type { BegunSwap, SwapJournal, UnfinishedMerge } from "./swap-journal.ts";

/** The journal in the state directory. Each note has a copy beside its safety backup, for other hosts and for people. */
export class HostJournal implements SwapJournal {
  readonly #pending: PendingRestores;
  readonly #openNotes = new Map<string, OpenNote[]>();
  readonly #finishedElsewhere = new Set<string>();

  constructor(pending: PendingRestores) {
    this.#pending = pending;
  }

  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const notes = [...this.#pending.found, ...this.#notesOf(stream)]
      .flatMap(({ restore: { merge, ...note } }) => (merge && note.stream === stream ? [{ ...note, ...merge }] : []))
      .sort((a, b) => (a.since < b.since ? -1 : 1));
    const first = notes[0];
    const last = notes.at(-1);
    if (!first || !last) return undefined;
    const stored = await Promise.all(notes.map(({ saved }) => readBackup(saved)));
    return {
      since: first.since,
      config: last.config,
      consumers: notes.findLast(({ consumers }) => consumers)?.consumers,
      keepOrder: last.keepOrder,
      backups: [],
      saved: directorySources(stored.flat()),
      isFinishedElsewhere: this.#finishedElsewhere.has(stream),
    };
  }

  async hasNews(stream: string): Promise<boolean> {
    // Whoever completes a stream removes all notes of it.
    const isEnded = !this.#finishedElsewhere.has(stream) && this.#notesOf(stream).some((note) => note.isRemoved());
    if (isEnded) this.#finishedElsewhere.add(stream);
    return (await this.#pending.findNew(stream).catch(() => false)) || isEnded;
  }

  lastRestore(): undefined {}

  /** Until a stream is saved, its subjects say all that the next run needs. */
  async begin(): Promise<void> {}

  async noteSaved({ config, consumers, keepOrder, backups, instead }: BegunSwap, saved: SavedStream): Promise<void> {
    const { place, source, created, messages, lastSequence, lastTime, streamLastSequence } = saved;
    const openNotes = this.#notesOf(config.name);
    const backup = "directory" in place ? place.directory : source.location;
    if (openNotes.some(({ restore }) => restore.before?.backup === backup)) return;
    // The way back of a replacement leads to the first stream, as it was saved last.
    if (instead && openNotes.some(({ restore }) => restore.before?.created !== created)) return;
    const end = { lastSequence, lastTime, streamLastSequence };
    const before = { ...end, created, messages, backup, snapshot: "snapshot" in place ? place.snapshot : undefined };
    const note = instead
      ? await this.#pending.note(config.name, before, instead)
      : await this.#pending.note(
          config.name,
          before,
          { ...end, backup: backups.at(-1)?.location ?? "" },
          { merge: { config, consumers, keepOrder, saved: backup } },
        );
    if (instead) await this.withdraw(config.name);
    this.#openNotes.set(config.name, [...this.#notesOf(config.name), note]);
  }

  async noteComplete(): Promise<void> {}

  savedTimes(): readonly string[] {
    return [];
  }

  wayBack(stream: string): string | undefined {
    const { before, merge, command } = this.#notesOf(stream)[0]?.restore ?? {};
    if (!before || merge) return undefined;
    const place = before.snapshot ? placeText({ snapshot: before.snapshot }) : before.backup;
    return `The original stream was saved in ${place}. Restore it with: ${command}`;
  }

  async withdraw(stream: string): Promise<void> {
    for (const note of this.#notesOf(stream)) await note.remove();
    this.#openNotes.delete(stream);
  }

  async end(stream: string): Promise<void> {
    await this.withdraw(stream);
    await this.#pending.settle(stream);
  }

  /** The error of each stream has said how to go on. */
  async close(): Promise<void> {
    for (const note of [...this.#openNotes.values()].flat()) note.told();
  }

  #notesOf(stream: string): readonly OpenNote[] {
    return this.#openNotes.get(stream) ?? [];
  }
}
