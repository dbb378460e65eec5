import { isAtLeast, type ServerVersion } from "./server-version.ts";

/**
 * The newest nats-server whose settings, archives and behaviour Relight knows: 2.`minor`, with all its patches. Raise it
 * together with config-fields.ts and version-rules.ts. Source of `apiLevel`: server/jetstream_versioning.go.
 */
export const newestKnown = { minor: 15, apiLevel: 5 } as const;

export const isNewerThanKnown = (version: ServerVersion): boolean => isAtLeast(version, 2, newestKnown.minor + 1);

/** What to say about a server that is newer than this release. Undefined for a known one. Pure. */
export function newerServerNotice(
  version: ServerVersion,
): { readonly text: string; readonly hint: string } | undefined {
  if (!isNewerThanKnown(version)) return undefined;
  return {
    text: `nats-server ${version.text} is newer than this Relight release supports, so it is treated as 2.${newestKnown.minor}`,
    hint: "Upgrade Relight. Until then, test with relight drill restore before you replace a stream or run an undo.",
  };
}
