import { useLayoutEffect, useState } from "preact/hooks";
import { clockText, momentExamples, momentText, tryParseMoment } from "../../../time/moment.ts";
import type { BackupPoint } from "../../server/api.ts";
import { backupAfter, backupBefore } from "./moments.ts";

interface Props {
  readonly backups: readonly BackupPoint[];
  readonly at: string;
  readonly isNewest: boolean;
  /** null: the newest backup. */
  readonly onPick: (time: string | null) => void;
  /** Reports whether the text in the field is a time. If it is not, `at` is still the previous time. */
  readonly onValidity?: (isValid: boolean) => void;
}

export function MomentChoice({ backups, at, isNewest, onPick, onValidity }: Props) {
  const earlier = backupBefore(backups, at);
  const later = isNewest ? undefined : backupAfter(backups, at);
  const [draft, setDraft] = useState<string | null>(null);
  const typed = draft === null ? undefined : tryParseMoment(draft);
  const isValid = draft === null || Boolean(typed);
  useLayoutEffect(() => onValidity?.(isValid), [isValid]);
  useLayoutEffect(() => setDraft(null), [isNewest ? null : at]);
  const pickTyped = (text: string): void => {
    const moment = tryParseMoment(text);
    if (moment) onPick(moment.time.toISOString());
    if (moment || text === "") setDraft(null);
  };
  return (
    <div class="moment">
      <label>
        <span>Point in time</span>
        <input
          type="text"
          value={draft ?? clockText(new Date(at))}
          aria-invalid={!isValid}
          aria-describedby="moment-understood"
          onInput={({ currentTarget }) => setDraft(currentTarget.value)}
          onChange={({ currentTarget }) => pickTyped(currentTarget.value)}
        />
      </label>
      <button type="button" disabled={earlier === undefined} onClick={() => onPick(earlier ?? null)}>
        <span aria-hidden="true">← </span>Earlier backup
      </button>
      <button type="button" disabled={later === undefined} onClick={() => onPick(later ?? null)}>
        Later backup<span aria-hidden="true"> →</span>
      </button>
      <button type="button" disabled={isNewest} onClick={() => onPick(null)}>
        Latest
      </button>
      {/* This echo of the input names both zones on purpose. */}
      <p id="moment-understood" data-verbatim>
        {!isValid
          ? `Enter a time such as ${momentExamples}.`
          : `${momentText(typed?.time ?? new Date(at))}. ${typed?.doubt ?? ""}`}
      </p>
    </div>
  );
}
