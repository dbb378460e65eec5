import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import type { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import { readCopy, readCopyNames, readRepository } from "../../agent/configuration/for-commands.ts";
import type { RepositorySettings } from "../../agent/configuration/settings.ts";
import { isRelightError } from "../../errors.ts";
import type { ConfiguredLocation } from "./configured-locations.ts";
import { setConfigured } from "./configured-options.ts";

export interface KeyLocation {
  /** Undefined for the main repository. */
  readonly copy: string | undefined;
  readonly settings: RepositorySettings;
}

/** The repositories of the configuration file, for a command that changes keys. */
export interface KeyLocations {
  readonly selected: KeyLocation;
  readonly others: readonly KeyLocation[];
}

/** Sets `keyLocations`. Throws CONFIGURATION_INVALID, because a copy that cannot be read may share the password. */
export async function takeKeyLocations(
  command: Command,
  file: () => Promise<ConfigurationText>,
  { settings, isOwn }: ConfiguredLocation,
): Promise<void> {
  const text = await file();
  const { copy: typedName, thisRepositoryOnly } = command.opts<{ copy?: string; thisRepositoryOnly?: boolean }>();
  const all = [undefined, ...readCopyNames(text)].flatMap((copy): readonly KeyLocation[] => {
    try {
      const part = text.withoutFaults();
      return [{ copy, settings: copy === undefined ? readRepository(part) : readCopy(part, copy) }];
    } catch (error) {
      if (thisRepositoryOnly && isRelightError(error)) return [];
      throw error;
    }
  });
  const isSameCopy = (location: KeyLocation): boolean =>
    location.copy !== undefined && isDeepStrictEqual(location.settings, settings);
  const copy = isOwn ? undefined : (typedName ?? all.find(isSameCopy)?.copy);
  const others = all.filter((location) => location.copy !== copy);
  setConfigured(command, { keyLocations: { selected: { copy, settings }, others } satisfies KeyLocations });
}
