import { useEffect, useRef, useState } from "preact/hooks";
import { groupDigits } from "../../../text/text.ts";
import type { BackupPoint, StreamEvent, StreamRow } from "../../server/api.ts";
import { fullTimeText } from "../texts.ts";
import { eventKinds } from "./moments.ts";
import { type Hovered, TimelineChart } from "./timeline-chart.ts";

interface Props {
  readonly row: StreamRow;
  readonly backups: readonly BackupPoint[];
  readonly events: readonly StreamEvent[];
  /** The chosen moment. */
  readonly at: string;
  /** null: the newest backup. */
  readonly onPick: (time: string | null) => void;
}

/**
 * Messages over time, and what happened to the stream. A click picks a moment; the controls below it do the same by
 * keyboard.
 */
export function Timeline({ row, backups, events, at, onPick }: Props) {
  const holder = useRef<HTMLDivElement>(null);
  const chart = useRef<TimelineChart>(null);
  const [hovered, setHovered] = useState<Hovered | null>(null);
  const { safeUntil, messages } = row;
  const pick = useRef(onPick);
  pick.current = (time) => onPick(time && time < safeUntil ? time : null);
  useEffect(() => {
    if (!holder.current) return;
    const made = new TimelineChart(holder.current, { onHover: setHovered, onPick: (time) => pick.current(time) });
    chart.current = made;
    return () => made.end();
  }, []);
  useEffect(() => {
    // Backups that found nothing new are left out, so the last number holds until now.
    chart.current?.show({ points: [...backups, { at: safeUntil, messages }], events, at });
  }, [backups, events, at, safeUntil, messages]);
  const event = hovered?.event;
  return (
    <figure class="timeline">
      <div ref={holder} role="img" aria-label={`${groupDigits(messages)} messages, ${backups.length} backups`} />
      <ul class="key soft" aria-hidden="true">
        <li>
          <i class="curve" /> messages in the stream
        </li>
        <li>
          <i class="chosen" /> selected point in time
        </li>
        <li>
          <i class="safe" /> drill or restore
        </li>
        <li>
          <i class="late" /> messages removed
        </li>
        <li>
          <i class="wrong" /> alarm, failure or deleted stream
        </li>
      </ul>
      <figcaption class="soft" aria-hidden="true">
        {hovered
          ? `${fullTimeText(hovered.at)}: ${groupDigits(hovered.messages)} messages`
          : "Click to select a point in time. Drag to zoom in, and double-click to zoom out."}
        {event && ` · ${eventKinds[event.kind].name}: ${event.text}`}
      </figcaption>
    </figure>
  );
}
