import { shortCommaList } from "../../text/text.ts";

export interface StreamNote {
  readonly stream: string;
  readonly text: string;
}

/** One line for each distinct note, with the streams that it applies to. */
export function sharedNoteLines(label: string, notes: readonly StreamNote[]): readonly string[] {
  return [...Map.groupBy(notes, ({ text }) => text)].map(([text, group]) => {
    const streams = [...new Set(group.map(({ stream }) => stream))];
    return `${label}: ${shortCommaList(streams, 10)}: ${text}`;
  });
}
