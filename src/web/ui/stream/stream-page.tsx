import { formatBytes, groupDigits } from "../../../text/text.ts";
import { dayWords } from "../../../time/duration.ts";
import { tryParseMoment } from "../../../time/moment.ts";
import type { AlarmRow, StreamDocument } from "../../server/api.ts";
import { problemsOf } from "../../server/documents/problems.ts";
import { Mark, Pending, Time, TroubleNote } from "../parts/mark.tsx";
import { Problems } from "../parts/problem-table.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { AtRisk, Target } from "../parts/target.tsx";
import { choose, place } from "../place.ts";
import { useDocument } from "../use-document.ts";
import { ConsumerTable } from "./consumer-table.tsx";
import { EventList } from "./event-list.tsx";
import { MessageList } from "./message-list.tsx";
import { MomentChoice } from "./moment-choice.tsx";
import { RestoreStepper } from "./restore-stepper.tsx";
import { RestoreWizard } from "./restore-wizard.tsx";
import { RetentionCard } from "./retention-card.tsx";
import { Timeline } from "./timeline.tsx";
import { UndoPanel } from "./undo-panel.tsx";

interface Props {
  readonly account: string;
  readonly stream: string;
  /** Of all streams. Undefined while they are unknown. */
  readonly alarms: readonly AlarmRow[] | undefined;
  readonly mayRestore: boolean;
}

const kindNames = { stream: "Stream", bucket: "Key-value bucket", objects: "Object store" } as const;

export function StreamPage({ account, stream, alarms, mayRestore }: Props) {
  const path = `streams/${encodeURIComponent(account)}/${encodeURIComponent(stream)}`;
  const { document, trouble } = useDocument<StreamDocument>(path);
  if (!document) return <Pending trouble={trouble} title="Failed to load the stream." />;
  const { row, kind, backups, events, consumers, lostConsumers, momentsSince } = document;
  const { query } = place.value;
  const typedTime = query.get("at") || null;
  const moment = typedTime === null ? undefined : tryParseMoment(typedTime);
  // A relative time would mean something else to each viewer of a link.
  if (typedTime !== null && (!moment || moment.isRelative)) return <InvalidTime text={typedTime} />;
  // Without a chosen moment, the page follows the newest backup.
  const chosen = moment?.time.toISOString() ?? (document.isReleased ? row.safeUntil : null);
  const at = chosen ?? row.safeUntil;
  // The list of messages holds still while somebody reads it, but not once a backup has what a restore brought back.
  const restored = events.filter((event) => event.kind === "restored" && event.at <= row.safeUntil).length;
  const job = query.get("job");
  const isUndoing = query.has("undo");
  const consumer = query.get("consumer") ?? undefined;
  const isRestoring = query.has("restore") && !isUndoing && consumer === undefined;
  const isPlanning = isRestoring || isUndoing || consumer !== undefined;
  const pick = (time: string | null): void => choose({ at: time, message: null });
  return (
    <>
      <div class="title-bar">
        <div>
          <h1 id="title">
            <Mark state={trouble ? "wrong" : row.state} />
            {stream}
          </h1>
          <p class="soft">
            {kindNames[kind]}
            {account && ` in account ${row.accountName ?? account}`}
          </p>
        </div>
        {!isPlanning && (
          <button type="button" class="main" onClick={() => choose({ restore: "new", job: null })}>
            Restore …
          </button>
        )}
      </div>
      {isRestoring && <RestoreWizard stream={document} at={chosen} mayRestore={mayRestore} />}
      {isUndoing && <UndoPanel stream={document} mayRestore={mayRestore} />}
      {consumer !== undefined && !isUndoing && (
        <UndoPanel
          key={`${consumer} ${chosen}`}
          stream={document}
          consumer={consumer}
          to={chosen ?? undefined}
          mayRestore={mayRestore}
        />
      )}
      {job && (
        <JobProgress
          id={job}
          lead={({ state }) => <RestoreStepper current={state === "running" ? "Progress" : "Result"} />}
        />
      )}
      <TroubleNote trouble={trouble} />
      {!isUndoing && alarms && (
        <Problems
          problems={problemsOf(
            alarms.filter((alarm) => alarm.account === account && (alarm.stream ?? stream) === stream),
          )}
        />
      )}
      {!trouble && <Facts row={row} momentsSince={momentsSince} />}
      <section class="card" aria-labelledby="timeline">
        <h2 id="timeline">Timeline</h2>
        <Timeline row={row} backups={backups} events={events} at={at} onPick={pick} />
        {!isRestoring && <MomentChoice backups={backups} at={at} isNewest={chosen === null} onPick={pick} />}
        <EventList events={events} onPick={pick} />
      </section>
      <div class="columns">
        <ConsumerTable consumers={consumers} lost={lostConsumers} hasMoment={chosen !== null} />
        <RetentionCard path={path} streamRetention={document.retention} revision={events.length} />
      </div>
      <MessageList
        restoreCount={restored}
        path={path}
        row={row}
        mayRestore={mayRestore}
        kind={kind}
        at={at}
        isNewest={chosen === null}
      />
    </>
  );
}

function InvalidTime({ text }: { readonly text: string }) {
  return (
    <div class="card failure invalid-time" role="alert">
      <h1 id="title">
        <Mark state="wrong" />
        Invalid time in the address
      </h1>
      <p>
        <code>{text}</code> is not a date and time. Expected a value such as <code>2026-12-18T03:10:00Z</code>.
      </p>
      <button type="button" class="main" onClick={() => choose({ at: null, restore: null, consumer: null })}>
        Show the latest backup
      </button>
    </div>
  );
}

function Facts({ row, momentsSince }: Pick<StreamDocument, "row" | "momentsSince">) {
  const { safeUntil, target, restoreMs, provenAt, comparedAt, messages, restoredMessages, bytes } = row;
  return (
    <dl class="facts">
      <div>
        <dt>Last backup</dt>
        <dd>
          <Time at={safeUntil} />
        </dd>
      </div>
      <div>
        <dt>Current RPO</dt>
        <dd>
          <AtRisk row={row} />
        </dd>
      </div>
      {momentsSince && (
        <div>
          <dt>Continuous backup since</dt>
          <dd>
            <Time at={momentsSince} />
          </dd>
        </div>
      )}
      <div>
        <dt>Estimated RTO</dt>
        <dd>
          <Target ms={restoreMs} atMostMs={target.backWithinMs} isEstimate={row.isPartlyDrilled} tailMs={row.tailMs} />
        </dd>
      </div>
      <div>
        <dt>Last drill</dt>
        <dd>
          {provenAt ? dayWords(new Date(provenAt), new Date()) : "never"}
          {row.isPartlyDrilled && <small class="soft"> partially</small>}
          {row.testedBackup?.isOld && <small class="soft"> old backup</small>}
        </dd>
      </div>
      <div>
        <dt>Compared with server</dt>
        <dd>{comparedAt ? dayWords(new Date(comparedAt), new Date()) : "never"}</dd>
      </div>
      <div>
        <dt>Messages</dt>
        <dd>
          {groupDigits(restoredMessages ?? messages)}
          {restoredMessages !== undefined && <small> after the restore</small>}
          {restoredMessages === undefined && bytes !== null && <small> {formatBytes(bytes)} stored</small>}
        </dd>
      </div>
    </dl>
  );
}
