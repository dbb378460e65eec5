import type { Failure } from "../../../maintenance/overview/alarm.ts";
import { timeText } from "../../../text/text.ts";
import { dayMs } from "../../../time/duration.ts";
import type { AccessSettings } from "./access-settings.ts";

const maxNoticeMs = 14 * dayMs;

/**
 * Undefined unless the certificate has expired or expires soon. Automatic renewal usually happens with a third of the
 * lifetime left, so a short-lived certificate causes a warning only in its last quarter.
 */
export function certificateWarning({ tls }: Pick<AccessSettings, "tls">, nowMs: number): Failure | undefined {
  if (!tls) return undefined;
  const { validFromDate, validToDate } = tls.current.names;
  const lifetimeMs = validToDate.getTime() - validFromDate.getTime();
  const remainingMs = validToDate.getTime() - nowMs;
  if (remainingMs > Math.min(maxNoticeMs, lifetimeMs / 4)) return undefined;
  const verb = remainingMs > 0 ? "expires" : "expired";
  return {
    text: `the web UI's TLS certificate ${verb} at ${timeText(validToDate.toISOString())}`,
    hint: "Replace the certificate and key files. Relight loads them without a restart.",
  };
}
