import { useState } from "preact/hooks";
import { groupDigits } from "../../../text/text.ts";
import type { ConsumerRow, StreamDocument } from "../../server/api.ts";
import { choose } from "../place.ts";
import { inOwnZone } from "../texts.ts";

const shownAtFirst = 10;

interface Props {
  readonly consumers: readonly ConsumerRow[];
  readonly lost: StreamDocument["lostConsumers"];
  /** A moment is chosen on the timeline, so each consumer can go back to it. */
  readonly hasMoment: boolean;
}

function plan(consumer: string, keepsMoment: boolean): void {
  choose({ consumer, undo: null, job: null, ...(!keepsMoment && { at: null }) });
  scrollTo(0, 0);
}

export function ConsumerTable({ consumers, lost, hasMoment }: Props) {
  const [isWhole, showAll] = useState(false);
  const shown = isWhole ? consumers : consumers.slice(0, shownAtFirst);
  return (
    <section aria-labelledby="consumers">
      <h2 id="consumers">Consumers</h2>
      {lost.slice(0, isWhole ? undefined : shownAtFirst).map(({ name, text }) => (
        <p key={name} class="note late">
          {inOwnZone(text)}.{" "}
          <button type="button" aria-label={`Put ${name} back`} onClick={() => plan(name, false)}>
            Put it back
          </button>
        </p>
      ))}
      <p class="soft">
        {consumers.length === 0 ? "The last backup has no consumers." : "The last backup has these consumers."}
      </p>
      {consumers.length > 0 && (
        <table class="consumers">
          <thead>
            <tr>
              <th scope="col">Consumer</th>
              <th scope="col" class="number">
                Acked up to
              </th>
              <th scope="col" class="number optional">
                Awaiting an ack
              </th>
              <th scope="col" class="number">
                Not delivered
              </th>
            </tr>
          </thead>
          <tbody>
            {shown.map(({ name, filters, ackFloor, unacknowledged, undelivered }) => (
              <tr key={name}>
                <th scope="row">
                  {name} <small>{filters.join(" ")}</small>{" "}
                  {hasMoment && (
                    <button
                      type="button"
                      aria-label={`Put ${name} back to the chosen moment`}
                      onClick={() => plan(name, true)}
                    >
                      Back to that moment
                    </button>
                  )}
                </th>
                <td class="number">{groupDigits(ackFloor)}</td>
                <td class="number optional">{groupDigits(unacknowledged)}</td>
                <td class="number">{groupDigits(undelivered)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {!isWhole && Math.max(consumers.length, lost.length) > shownAtFirst && (
        <button type="button" onClick={() => showAll(true)}>
          Show all {new Set([...consumers, ...lost].map(({ name }) => name)).size} consumers
        </button>
      )}
    </section>
  );
}
