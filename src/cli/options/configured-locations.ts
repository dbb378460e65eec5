import type { RepositorySettings } from "../../agent/configuration/settings.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { normalizeAddress, normalizeEndpoint } from "../../repository/store/locations.ts";
import { respelled } from "../../repository/store/other-spellings.ts";
import { type StoreSettings, storeSettingsOf } from "../../repository/store/store-kinds.ts";

/** A location as the operator gave it, with the flags that name its server. */
export type NamedLocation = StoreSettings & { readonly repository: string };

/** A repository of the configuration file. `isOwn`: it is the main one. */
export interface ConfiguredLocation {
  readonly settings: RepositorySettings;
  readonly isOwn: boolean;
}

/** An address in a form that can be compared. It leaves out the server. */
export const normalizeLocation = (address: string): string => normalizeAddress(expandHome(address));

/** The endpoint or storage account that a location names, if any. Pure. */
export function serverOf({ repository, s3Endpoint, gsEndpoint, azureAccount }: NamedLocation): string | undefined {
  const endpoint = respelled(repository)?.s3Endpoint ?? s3Endpoint ?? gsEndpoint;
  return endpoint ? normalizeEndpoint(endpoint) : azureAccount;
}

/**
 * The configured repository that a location means. Buckets on several servers can have the same name: a named server
 * then decides, or else the order. A server flag overrides the configured server, but an address that includes another
 * server is another repository.
 */
export function findConfigured(
  candidates: readonly RepositorySettings[],
  named: NamedLocation,
): RepositorySettings | undefined {
  const address = normalizeLocation(named.repository);
  const matches = candidates.filter(({ repository }) => normalizeLocation(repository) === address);
  const server = serverOf(named);
  const onSameServer = server === undefined ? undefined : matches.find((match) => serverOf(match) === server);
  if (onSameServer || respelled(named.repository)?.s3Endpoint) return onSameServer;
  return matches.find(({ repository }) => !respelled(repository)?.s3Endpoint) ?? matches[0];
}

type KeySettings = Pick<RepositorySettings, "passwordFile" | "passwordCommand" | "identity">;

export const keyOf = ({
  passwordFile,
  passwordCommand,
  identity,
}: { readonly [Name in keyof KeySettings]: KeySettings[Name] | undefined }): KeySettings => ({
  ...(passwordFile && { passwordFile }),
  ...(passwordCommand && { passwordCommand }),
  ...(identity && { identity }),
});

/** The configured address may include the server, and the typed one may lack it. */
export const storeSettingsWithServer = (settings: RepositorySettings): StoreSettings =>
  storeSettingsOf(
    ({ name }) => (name === "s3Endpoint" && respelled(settings.repository)?.s3Endpoint) || settings[name],
  );
