import { useEffect, useState } from "preact/hooks";
import type { AgentDocument } from "../../server/api.ts";
import { changes } from "../live.ts";
import { linkTo, place } from "../place.ts";
import { callApi } from "../server.ts";
import { useAction, useDocument } from "../use-document.ts";
import { Time, TroubleNote } from "./mark.tsx";

const lookEveryMs = 1_500;

/** When the agent backs up next, and a button that does not wait for it. Shows nothing where no agent serves the page. */
export function NextBackup() {
  const [looks, setLooks] = useState(0);
  const { document } = useDocument<AgentDocument>("agent", changes.value + looks);
  const [wasAsked, setAsked] = useState(false);
  const { run, isRunning, trouble } = useAction();
  const backups = document?.backups;
  useEffect(() => {
    if (!backups) return;
    const waitMs = backups.isRunning ? 0 : Date.parse(backups.nextAt ?? "") - Date.now();
    if (!(waitMs < 60_000)) return;
    const timer = setTimeout(() => setLooks((last) => last + 1), Math.max(0, waitMs) + lookEveryMs);
    return () => clearTimeout(timer);
  }, [backups]);
  // Whoever has asked for a backup wants to see its figures at once.
  useEffect(() => {
    if (wasAsked) changes.value++;
  }, [backups?.last?.at]);
  if (document?.isAgent && !backups) return <p class="soft">This agent is on standby and is not running backups.</p>;
  if (!backups) return null;
  const begin = async (): Promise<void> => {
    await callApi("backups", { method: "POST", body: {} });
    setAsked(true);
    setLooks((last) => last + 1);
  };
  const { nextAt, last, isPaused } = backups;
  const isOnList = place.value.path[0] === "backups";
  return (
    <div class="next-backup">
      <p class="actions">
        {(document.mayBackUp || isOnList) && (
          <button
            type="button"
            disabled={!document.mayBackUp || isRunning || backups.isRunning}
            onClick={() => run(begin)}
          >
            Back up now
          </button>
        )}
        <span>
          {backups.isRunning && "A backup is running … "}
          {!backups.isRunning && isPaused && "Backups are paused, waiting for the cluster. "}
          {!backups.isRunning && last?.ok === false && (
            <>The last backup failed. {!isOnList && <a href={linkTo(["backups"])}>View details.</a>} </>
          )}
          {!backups.isRunning && wasAsked && last?.ok && (
            <>
              Backed up at <Time at={last.at} />.{" "}
            </>
          )}
          {!backups.isRunning && nextAt && (
            <span class="soft">
              Next backup at <Time at={nextAt} />.
            </span>
          )}
        </span>
      </p>
      {isOnList && !document.mayBackUp && (
        <p class="soft">
          The web UI is read-only. To back up now, run <code>relight backup</code>, or set <code>users_file</code> and{" "}
          <code>allow: [backup]</code> under <code>web</code> in the configuration file.
        </p>
      )}
      <TroubleNote trouble={trouble} />
    </div>
  );
}
