import { groupDigits } from "../../../text/text.ts";
import type { ReleasedStreams } from "../../server/api.ts";
import { Time } from "../parts/mark.tsx";
import { linkTo } from "../place.ts";

/** The overview no longer lists these streams, so this is the way to their backups. */
export function ReleasedStreamList({ count, streams }: ReleasedStreams) {
  if (count === 0) return null;
  return (
    <section class="card" aria-labelledby="released">
      <h2 id="released">Removed streams</h2>
      <p class="soft">
        These streams are no longer backed up. You can restore them until retention deletes their backups.
      </p>
      <ul>
        {streams.map(({ account, accountName = account, stream, at }) => (
          <li key={`${account}/${stream}`}>
            <a href={linkTo(["streams", account, stream])}>{stream}</a> in account {accountName}, last changed in the
            backup of <Time at={at} isFull />
          </li>
        ))}
      </ul>
      {count > streams.length && (
        <p class="soft">
          {groupDigits(count - streams.length)} more not shown. Click Restore beside a backup to see its streams.
        </p>
      )}
    </section>
  );
}
