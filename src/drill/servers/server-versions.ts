import { isAtLeast, parseServerVersion } from "../../jetstream/server-version.ts";

/** The newest release. It is fetched when nobody asks for another. */
export const defaultServerVersion = "2.15.4";

/** The patch that is downloaded for each minor version. From 2.10 to 2.14 it is the last that every source has. */
export const pinnedVersions: Readonly<Record<string, string>> = {
  "2.9": "2.9.25",
  "2.10": "2.10.26",
  "2.11": "2.11.11",
  "2.12": "2.12.8",
  "2.14": "2.14.6",
  "2.15": defaultServerVersion,
};

const minor = /^v?(\d+\.\d+)$/;
const exact = /^v?(\d+\.\d+\.\d+(?:-[\w.]+)?)$/;

/** True for versions such as "2.10", "2.10.26" and "v2.11.0-RC.2". */
export function isVersion(wanted: string): boolean {
  return minor.test(wanted) || exact.test(wanted);
}

/** The exact version to download; undefined for a minor version that is not pinned. */
export function exactVersion(wanted: string | undefined): string | undefined {
  if (wanted === undefined) return defaultServerVersion;
  return exact.exec(wanted)?.[1] ?? pinnedVersions[minor.exec(wanted)?.[1] ?? ""];
}

/** The minor version that a version belongs to: "2.10" for "2.10.26". */
export const minorOf = (version: string): string => version.split(".", 2).join(".");

/** Sorts exact versions, the newest first. */
export const byNewestVersion = (a: string, b: string): number => b.localeCompare(a, "en", { numeric: true });

/**
 * Whether a binary of `version` satisfies what is wanted: a minor version, an exact one, or by default any supported
 * one.
 */
export function versionFits(version: string, wanted: string | undefined): boolean {
  const parsed = parseServerVersion(version);
  if (wanted === undefined) return parsed !== undefined && isAtLeast(parsed, 2, 9);
  const family = minor.exec(wanted)?.[1];
  return family === undefined ? version === exact.exec(wanted)?.[1] : version.startsWith(`${family}.`);
}
