import { useState } from "preact/hooks";
import type { StreamEvent } from "../../server/api.ts";
import { Mark, Time } from "../parts/mark.tsx";
import { eventKinds } from "./moments.ts";

interface Props {
  readonly events: readonly StreamEvent[];
  readonly onPick: (time: string) => void;
}

const shownAtFirst = 6;

/** What happened to the stream, newest first. */
export function EventList({ events, onPick }: Props) {
  const [isWhole, showAll] = useState(false);
  if (events.length === 0) return null;
  const newestFirst = events.toReversed();
  return (
    <>
      <ul class="events" aria-label="Events">
        {newestFirst.slice(0, isWhole ? undefined : shownAtFirst).map(({ at, kind, text, before }) => (
          <li key={`${at} ${kind} ${text}`}>
            <Mark state={eventKinds[kind].state} />
            <Time at={at} />
            <span>
              {eventKinds[kind].name}
              <span class="soft">: {text}</span>
            </span>
            {before && (
              <button type="button" onClick={() => onPick(before)}>
                View previous state
              </button>
            )}
          </li>
        ))}
      </ul>
      {!isWhole && events.length > shownAtFirst && (
        <button type="button" onClick={() => showAll(true)}>
          Show all {events.length} events
        </button>
      )}
    </>
  );
}
