import { useState } from "preact/hooks";
import { groupDigits } from "../../../text/text.ts";
import type { ConsumerRow } from "../../server/api.ts";

const shownAtFirst = 10;

export function ConsumerTable({ consumers }: { readonly consumers: readonly ConsumerRow[] }) {
  const [isWhole, showAll] = useState(false);
  const shown = isWhole ? consumers : consumers.slice(0, shownAtFirst);
  return (
    <section aria-labelledby="consumers">
      <h2 id="consumers">Consumers</h2>
      <p class="soft">
        {consumers.length === 0 ? "The last backup has no consumers." : "As the last backup has them."}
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
                  {name} <small>{filters.join(" ")}</small>
                </th>
                <td class="number">{groupDigits(ackFloor)}</td>
                <td class="number optional">{groupDigits(unacknowledged)}</td>
                <td class="number">{groupDigits(undelivered)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {shown.length < consumers.length && (
        <button type="button" onClick={() => showAll(true)}>
          Show all {consumers.length} consumers
        </button>
      )}
    </section>
  );
}
