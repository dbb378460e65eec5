import { groupDigits } from "../../../text/text.ts";
import type { ShardRow } from "../../server/api.ts";
import { Mark, Time } from "../parts/mark.tsx";

/** The shards of agents. The table is folded while all is well, so that it does not push the streams out of sight. */
export function ShardTable({ shards }: { readonly shards: readonly ShardRow[] }) {
  const running = shards.filter(({ isRunning }) => isRunning).length;
  return (
    <details class="card shards" open={shards.some(({ state }) => state !== "safe")}>
      <summary>
        {running === shards.length ? "All" : `${running} of`} {shards.length} shards {running === 1 ? "is" : "are"}{" "}
        running
      </summary>
      <table>
        <thead>
          <tr>
            <th scope="col">Shard</th>
            <th scope="col">Agent</th>
            <th scope="col" class="number">
              Streams
            </th>
            <th scope="col">Last backup</th>
          </tr>
        </thead>
        <tbody>
          {shards.map(({ shard, state, isRunning, host, seenAt, streams, safeUntil }) => (
            <tr key={shard}>
              <th scope="row">
                <Mark state={state} />
                {shard}
              </th>
              <td>
                {isRunning && host}
                {!isRunning && seenAt === null && "never started"}
                {!isRunning && seenAt !== null && (
                  <>
                    last seen <Time at={seenAt} /> {host && `on ${host}`}
                  </>
                )}
              </td>
              <td class="number">{groupDigits(streams)}</td>
              <td>{safeUntil ? <Time at={safeUntil} /> : "none"}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </details>
  );
}
