import type { BackupPoint } from "../../server/api.ts";
import { backupAfter, backupBefore, localTime } from "./moments.ts";

interface Props {
  readonly backups: readonly BackupPoint[];
  readonly at: string;
  readonly isNewest: boolean;
  /** null: the newest backup. */
  readonly onPick: (time: string | null) => void;
}

export function MomentChoice({ backups, at, isNewest, onPick }: Props) {
  const earlier = backupBefore(backups, at);
  const later = isNewest ? undefined : backupAfter(backups, at);
  return (
    <div class="moment">
      <label>
        <span>Moment</span>
        <input
          type="datetime-local"
          step="1"
          value={localTime(at)}
          onChange={({ currentTarget: { value } }) => value && onPick(new Date(value).toISOString())}
        />
      </label>
      <button type="button" disabled={earlier === undefined} onClick={() => onPick(earlier ?? null)}>
        <span aria-hidden="true">← </span>Earlier backup
      </button>
      <button type="button" disabled={later === undefined} onClick={() => onPick(later ?? null)}>
        Later backup<span aria-hidden="true"> →</span>
      </button>
      <button type="button" disabled={isNewest} onClick={() => onPick(null)}>
        Newest
      </button>
    </div>
  );
}
