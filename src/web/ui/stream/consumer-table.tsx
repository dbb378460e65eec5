import { useState } from "preact/hooks";
import { groupDigits } from "../../../text/text.ts";
import type { ConsumerRow, StreamDocument } from "../../server/api.ts";
import { choose } from "../place.ts";

const shownAtFirst = 10;

interface Props {
  readonly consumers: readonly ConsumerRow[];
  readonly lost: StreamDocument["lostConsumers"];
  /** A moment is chosen on the timeline, so each consumer can go back to it. */
  readonly hasMoment: boolean;
}

function plan(consumer: string, keepsMoment: boolean): void {
  choose({ consumer, undo: null, restore: null, job: null, ...(!keepsMoment && { at: null }) });
  scrollTo(0, 0);
}

export function ConsumerTable({ consumers, lost, hasMoment }: Props) {
  const [isWhole, showAll] = useState(false);
  const shown = isWhole ? consumers : consumers.slice(0, shownAtFirst);
  return (
    <section class="card" aria-labelledby="consumers">
      <h2 id="consumers">Consumers</h2>
      {lost.slice(0, isWhole ? undefined : shownAtFirst).map(({ name, text }) => (
        <p key={name} class="note late">
          {text}.{" "}
          <button type="button" aria-label={`Reset ${name}`} onClick={() => plan(name, false)}>
            Reset consumer
          </button>
        </p>
      ))}
      <p class="soft">
        {consumers.length === 0
          ? "The latest backup contains no consumers."
          : "Consumer state as of the latest backup."}
      </p>
      {consumers.length > 0 && (
        <table class="consumers">
          <thead>
            <tr>
              <th scope="col">Consumer</th>
              <th scope="col" class="number">
                Ack floor
              </th>
              <th scope="col" class="number optional">
                Ack pending
              </th>
              <th scope="col" class="number">
                Unprocessed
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
                      aria-label={`Reset ${name} to the selected point in time`}
                      onClick={() => plan(name, true)}
                    >
                      Reset to this time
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
