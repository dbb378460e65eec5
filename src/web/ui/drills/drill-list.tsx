import { groupDigits } from "../../../text/text.ts";
import { formatSeconds } from "../../../time/duration.ts";
import type { DrillsDocument } from "../../server/api.ts";
import { Command } from "../parts/command.tsx";
import { Mark, Pending, Time } from "../parts/mark.tsx";
import { linkTo } from "../place.ts";
import { useDocument } from "../use-document.ts";

export function DrillList() {
  const { document, trouble } = useDocument<DrillsDocument>("drills");
  if (!document) return <Pending trouble={trouble} title="Failed to list drills." />;
  const { drills } = document;
  return (
    <>
      <div class="headline">
        <h1 id="title">Drills</h1>
        <p class="soft">
          A drill restores streams to a temporary server and compares every message and consumer with the backup.
        </p>
      </div>
      {drills.length === 0 ? (
        <div class="card">
          {" "}
          <p>No drill has run yet. To run one:</p>
          <Command text="relight drill restore" />
        </div>
      ) : (
        <div class="card">
          <table class="drills">
            <thead>
              <tr>
                <th scope="col">Drill</th>
                <th scope="col">Result</th>
                <th scope="col" class="number streams">
                  Streams
                </th>
                <th scope="col" class="number messages">
                  Messages
                </th>
                <th scope="col" class="number">
                  Duration
                </th>
              </tr>
            </thead>
            <tbody>
              {drills.map(({ id, at, passed, streams, messages, totalMs, partial, backup }) => (
                <tr key={id}>
                  <th scope="row">
                    <a href={linkTo(["drills", id])}>
                      <Time at={at} isFull />
                    </a>
                  </th>
                  <td>
                    <Mark state={passed ? "safe" : "wrong"} />
                    {passed ? "passed" : "failed"}
                    {passed && partial && " (partial restore)"}
                    {backup?.isOld && " (old backup)"}
                  </td>
                  <td class="number streams">{groupDigits(streams)}</td>
                  <td class="number messages">{groupDigits(messages)}</td>
                  <td class="number">{formatSeconds(totalMs / 1_000)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
