import { ListPace } from "../../backup/follow/list-pace.ts";
import { auditSubject, recordsAudit } from "../../jetstream/advisory-subjects.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { formatBytes } from "../../text/text.ts";
import type { CheckResult } from "./setup-check.ts";

/** What an audit event adds to the response that it quotes. */
const envelopeBytes = 500;
const secondsPerDay = 86_400;

/** Warns if a stream stores the audit events of a follower's polls. `streams`: all of one account. Pure. */
export function checkRecordedAudit(streams: readonly StreamInfo[]): readonly CheckResult[] {
  const recorder = streams.find(({ config }) => recordsAudit(config))?.config.name;
  if (recorder === undefined) return [];
  const pace = new ListPace();
  pace.streams = streams.length;
  const eventBytes = envelopeBytes + JSON.stringify(JSON.stringify(streams)).length;
  const perDay = formatBytes((eventBytes * secondsPerDay) / pace.quietTicks);
  return [
    {
      name: "advisories",
      text: `stream ${recorder} records audit events. Continuous backup can add ${perDay} a day or more to it`,
      warning: `For continuous backup, set max_age or max_bytes on that stream, or narrow its subjects so that they do not match "${auditSubject}". Idle streams cost less if the backup user may subscribe to "$JS.EVENT.ADVISORY.>". See "Streams that record advisories" in docs/backups.md.`,
    },
  ];
}
