import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import type { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import { readCopyNames, readRetention } from "../../agent/configuration/for-commands.ts";
import type { CopySettings, RepositorySettings } from "../../agent/configuration/settings.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import {
  type ConfiguredLocation,
  findConfigured,
  keyOf,
  type NamedLocation,
  storeSettingsWithServer,
} from "./configured-locations.ts";
import { setConfigured } from "./configured-options.ts";
import { findCopy } from "./named-copies.ts";
import { hasPasswordInEnvironment, targetPasswordVariable } from "./read-password.ts";
import { targetOptionName, targetStoreSettings } from "./store-options.ts";
import { typedOptions } from "./typed-options.ts";

/** The flags that open the destination of `copy`. */
export interface TargetFlags {
  readonly to: string;
  readonly toPasswordFile?: string;
  readonly toPasswordCommand?: string;
  readonly toIdentity?: readonly string[];
  /** The destination is configured without a key, so the agent opens it with the RELIGHT_PASSWORD* variables. */
  readonly toUsesMainPassword?: boolean;
}

export interface Destination extends Pick<CopySettings, "policy"> {
  readonly flags: TargetFlags;
  /** Set for a configured copy that was selected by its name, or without any flag. */
  readonly name?: string | undefined;
  /** The source is the main repository, whose status shows this copy. */
  readonly isReported?: boolean | undefined;
}

type Source = ConfiguredLocation | undefined;

export const namedDestination = (command: Command): NamedLocation | undefined => {
  const { to } = command.opts<Partial<TargetFlags>>();
  return command.name() === "copy" && to ? { ...targetStoreSettings(command.opts()), repository: to } : undefined;
};

/** Gives `--to` its configured settings. `source` is excluded: a bucket elsewhere may have its name. */
export function takeDestination(command: Command, configured: readonly RepositorySettings[], source: Source): void {
  const named = namedDestination(command);
  const others = configured.filter((settings) => !isDeepStrictEqual(settings, source?.settings));
  const settings = named && findConfigured(others, named);
  if (settings) setConfigured(command, targetFlagsOf(settings, !namesTargetKey(command)));
}

/** Sets `destinations` to the copy of `--to-copy`, or else to all copies. Throws USAGE, CONFIGURATION_INVALID. */
export function takeNamedDestinations(command: Command, file: ConfigurationText, source: Source): void {
  const { toCopy } = command.opts<{ toCopy?: string }>();
  const isReported = source?.isOwn === true;
  if (toCopy === undefined) {
    if (!isReported) return;
    const stray = typedOptions().find(({ option }) => option.long?.startsWith(`${Flag.toRepository}-`));
    if (stray) throw new RelightError("USAGE", `${stray.option.long} requires ${Flag.toRepository} or ${Flag.toCopy}`);
  }
  const hasOtherKey = toCopy !== undefined && namesTargetKey(command);
  const destinations = (toCopy === undefined ? readCopyNames(file) : [toCopy]).map((name): Destination => {
    const settings = findCopy(file.withoutFaults(), name);
    // A copy without a key of its own opens like the main repository.
    const key = isReported && !namesKey(settings) ? keyOf(command.opts()) : {};
    const flags = { ...targetFlagsOf({ ...settings, ...key }, !hasOtherKey), to: settings.repository };
    if (!isReported) return { name, flags, policy: undefined };
    const { policy } = readRetention(file.withoutFaults(), (_address, copyName) => copyName === name);
    return { name, flags, policy: policy ?? undefined, isReported };
  });
  setConfigured(command, { destinations });
}

function namesTargetKey(command: Command): boolean {
  const { toPasswordFile, toPasswordCommand, toIdentity } = command.opts<TargetFlags>();
  return Boolean(toPasswordFile || toPasswordCommand || toIdentity) || hasPasswordInEnvironment(targetPasswordVariable);
}

function targetFlagsOf(settings: RepositorySettings, hasKey: boolean): Omit<TargetFlags, "to"> {
  const key = { ...keyOf(settings), usesMainPassword: !namesKey(settings) };
  const values = Object.entries({ ...storeSettingsWithServer(settings), ...(hasKey && key) });
  return Object.fromEntries(values.map(([name, value]) => [targetOptionName(name), value]));
}
