/** A nats-server version as numbers; a pre-release counts as its release (2.15.0-RC.1 is 2.15.0). */
export interface ServerVersion {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  readonly text: string;
  /**
   * Other versions that the servers may run, as during an upgrade. The numbers above are those of the oldest server.
   * `versionRules` then grants only what all versions support, and expects the faults of each.
   */
  readonly alternatives?: readonly ServerVersion[];
  /** The version is a guess, so only the archive format that every server accepts may be sent. */
  readonly plainArchives?: true;
  /** How many servers answered the last survey. Undefined without a survey, as on a standalone server. */
  readonly surveyedMembers?: number;
  /** A stream has a replica on a server that has not shown its version, so that server may run any. */
  readonly hasUnknownMembers?: true;
}

/** Pure. */
export const withPlainArchives = (version: ServerVersion): ServerVersion => ({ ...version, plainArchives: true });

/** Parses "2.10.26" or "v2.15.0-RC.1"; undefined if the text is not a version. */
export function parseServerVersion(text: string): ServerVersion | undefined {
  const match = /^v?(\d{1,6})\.(\d{1,6})\.(\d{1,6})(?:[-+].*)?$/.exec(text.trim());
  if (!match) return undefined;
  return {
    major: Number(match[1]),
    minor: Number(match[2]),
    patch: Number(match[3]),
    text: text.trim().replace(/^v/, ""),
  };
}

/** True when `version` is `major.minor.patch` or newer. */
export function isAtLeast(version: ServerVersion, major: number, minor: number, patch = 0): boolean {
  if (version.major !== major) return version.major > major;
  if (version.minor !== minor) return version.minor > minor;
  return version.patch >= patch;
}
