import { dayWords } from "../../../duration.ts";
import { formatBytes, groupDigits } from "../../../text.ts";
import type { StreamRow } from "../../server/api.ts";
import { Mark } from "../parts/mark.tsx";
import { Loss, Target } from "../parts/target.tsx";
import { Time } from "../parts/time.tsx";
import { linkTo } from "../place.ts";
import { trendLine } from "./trend-line.ts";

interface Props {
  readonly row: StreamRow;
  /** The names of accounts tell streams apart. */
  readonly hasAccounts: boolean;
  /** Its place in the whole table. */
  readonly index: number;
}

export function StreamLine({ row, hasAccounts, index }: Props) {
  const { account, stream, state, safeUntil, target, restoreMs, provenAt, messages, bytes, trend, note } = row;
  return (
    <tr aria-rowindex={index}>
      <th scope="row" class="stream">
        <Mark state={state} />
        <a href={linkTo(["streams", account, stream])}>
          {hasAccounts && <span class="soft">{account}/</span>}
          {stream}
        </a>
        {/* Where there is no room for its column. */}
        <small class={state}>{note}</small>
      </th>
      <td class="until">
        <Time at={safeUntil} />
      </td>
      <td class="loss number">
        <Loss row={row} />
      </td>
      <td class="restore number">
        <Target ms={restoreMs} atMostMs={target.backWithinMs} />
      </td>
      <td class="proven">{provenAt ? dayWords(new Date(provenAt), new Date()) : "never"}</td>
      <td class="messages number">{groupDigits(messages)}</td>
      <td class="size number">{bytes !== null && formatBytes(bytes)}</td>
      <td class="trend">
        {trend.length > 1 && (
          <svg viewBox="0 0 60 20" preserveAspectRatio="none" aria-hidden="true">
            <path d={trendLine(trend, 60, 20)} />
          </svg>
        )}
      </td>
      <td class={`unexpected ${state}`}>{note}</td>
    </tr>
  );
}
