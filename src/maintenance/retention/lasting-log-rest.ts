import type { LogTrimResult } from "../../repository/retention/trim-log.ts";

/**
 * Drops the reasons that promise a later run will remove a stream's changes, if a write-only key prevents that anyway.
 * Each stream then gets one warning instead of two that contradict each other. Pure.
 */
export function withoutContradictions(log: LogTrimResult): LogTrimResult {
  const needsKey = new Set(log.left.find(({ reason }) => reason === "write-only key")?.streams);
  if (needsKey.size === 0) return log;
  const left = log.left.flatMap((entry) => {
    const isTemporary = entry.reason === "limit" || entry.reason === "recent";
    if (!isTemporary) return [entry];
    const streams = entry.streams.filter((stream) => !needsKey.has(stream));
    return streams.length > 0 ? [{ ...entry, streams }] : [];
  });
  return { ...log, left };
}
