import { formatBytes, groupDigits } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import { dayWords } from "../../../time/duration.ts";
import type { StreamRow } from "../../server/api.ts";
import { currentStateName, Mark, Time } from "../parts/mark.tsx";
import { AtRisk, Target } from "../parts/target.tsx";
import { linkTo } from "../place.ts";

interface Props {
  readonly row: StreamRow;
  /** The names of accounts tell streams apart. */
  readonly hasAccounts: boolean;
  /** Its place in the whole table. */
  readonly index: number;
}

export function StreamLine({ row, hasAccounts, index }: Props) {
  const { account, stream, state, safeUntil, target, restoreMs, provenAt, messages, bytes, trend, note } = row;
  const statusText = (
    <>
      <Mark state={state} />
      {note || <span aria-hidden="true">{currentStateName(state)}</span>}
    </>
  );
  return (
    <tr aria-rowindex={index}>
      <th scope="row" class="stream">
        <a href={linkTo(["streams", account, stream])} title={visibleText(stream)}>
          {hasAccounts && <span class="soft">{row.accountName ?? account}/</span>}
          {stream}
        </a>
        {/* Where there is no room for its column. */}
        <small class={state}>{statusText}</small>
      </th>
      <td class={`unexpected ${state}`}>
        <span>{statusText}</span>
      </td>
      <td class="until">
        <Time at={safeUntil} />
      </td>
      <td class="loss number">
        <AtRisk row={row} />
      </td>
      <td class="restore number">
        <Target ms={restoreMs} atMostMs={target.backWithinMs} isEstimate={row.isPartlyDrilled} tailMs={row.tailMs} />
      </td>
      <td class="proven">
        {provenAt ? dayWords(new Date(provenAt), new Date()) : "never"}
        {row.isPartlyDrilled && <small class="soft"> partially</small>}
        {row.testedBackup?.isOld && <small class="soft limit"> old backup</small>}
      </td>
      <td class="messages number">{groupDigits(row.restoredMessages ?? messages)}</td>
      <td class="size number">{bytes !== null && formatBytes(bytes)}</td>
      <td class="trend">
        {trend.length > 1 && (
          <svg viewBox="0 0 60 20" preserveAspectRatio="none" aria-hidden="true">
            <path d={trendLine(trend, 60, 20)} />
          </svg>
        )}
      </td>
    </tr>
  );
}

/** The path of a small graph that begins at 0, with even steps. Pure. */
function trendLine(values: readonly number[], width: number, height: number): string {
  const most = Math.max(1, ...values);
  const step = width / Math.max(1, values.length - 1);
  // Half of a line's width is above and below it.
  const points = values.map((value, index) => {
    return `${(index * step).toFixed(1)} ${(height - 1 - (value / most) * (height - 2)).toFixed(1)}`;
  });
  return `M${points.join("L")}`;
}
