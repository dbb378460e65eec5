/**
 * Starts the worker that checks a backup, while the command still connects: both take equally long. The worker does not
 * keep the process alive when connecting fails.
 */
export function prepareCheck(): void {
  void import("../archive/check/archive-check.ts").then(({ ArchiveCheck }) => ArchiveCheck.prepare());
}
