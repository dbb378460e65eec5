import { formatBytes, groupDigits } from "../../../text/text.ts";
import type { AgentDocument, BackupRow, BackupsDocument } from "../../server/api.ts";
import { Mark, Pending, Time, TroubleNote } from "../parts/mark.tsx";
import { NextBackup } from "../parts/next-backup.tsx";
import { linkTo, place } from "../place.ts";
import { sentence } from "../texts.ts";
import { useDocument } from "../use-document.ts";
import { ReleasedStreamList } from "./released-streams.tsx";

export function BackupList() {
  const before = place.value.query.get("before");
  const path = before === null ? "backups" : `backups?${new URLSearchParams({ before })}`;
  const { document, trouble } = useDocument<BackupsDocument>(path);
  // A run that could not write to the repository is not in the list.
  const failure = useDocument<AgentDocument>("agent").document?.backups?.failure;
  if (!document) return <Pending trouble={trouble} title="Failed to list backups." />;
  const { count, backups, next, released } = document;
  return (
    <>
      <div class="title-bar">
        <div>
          <h1 id="title">Backups</h1>
          <p class="soft">The repository has {count === 1 ? "1 backup" : `${groupDigits(count)} backups`}.</p>
        </div>
        <NextBackup />
      </div>
      <TroubleNote trouble={trouble ?? (failure ? { message: failure.text, hint: failure.hint } : undefined)} />
      {backups.length > 0 && (
        <div class="card">
          <table class="backups">
            <thead>
              <tr>
                <th scope="col">Backup</th>
                <th scope="col" class="number">
                  Streams
                </th>
                <th scope="col" class="number optional">
                  Messages
                </th>
                <th scope="col" class="number optional">
                  Added
                </th>
                <th scope="col">
                  <span class="unseen">Restore</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {backups.map((row) => (
                <BackupLine key={row.id} row={row} />
              ))}
            </tbody>
          </table>
        </div>
      )}
      <p class="actions">
        {before !== null && (
          <a class="button" href={linkTo(["backups"])}>
            Newest backups
          </a>
        )}
        {next !== null && (
          <a class="button" href={linkTo(["backups"], { before: next })}>
            Older backups
          </a>
        )}
      </p>
      <ReleasedStreamList {...released} />
    </>
  );
}

function BackupLine({ row }: { readonly row: BackupRow }) {
  const { id, at, streams, messages, addedBytes, isHeld, isRelease, notes } = row;
  if (isRelease) {
    return (
      <tr>
        <th scope="row" colSpan={5} class="soft">
          <Time at={at} isFull />
          {isHeld && <small> held</small>}
          <small class="optional"> {id}</small>
          <p>Records an accepted data loss. Nothing was backed up.</p>
        </th>
      </tr>
    );
  }
  return (
    <tr>
      <th scope="row">
        <Mark state={notes.length > 0 ? "wrong" : "safe"} />
        <Time at={at} isFull />
        {isHeld && <small> held</small>}
        <small class="optional"> {id}</small>
        {notes.map((note) => (
          <p key={note}>{sentence(note, { isContinued: true })}</p>
        ))}
      </th>
      <td class="number">{groupDigits(streams)}</td>
      <td class="number optional">{groupDigits(messages)}</td>
      <td class="number optional">{formatBytes(addedBytes)}</td>
      <td class="number">{streams > 0 && <a href={linkTo(["restore"], { at })}>Restore …</a>}</td>
    </tr>
  );
}
