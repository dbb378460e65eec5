import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { KeyGroup, KeyMember } from "../../maintenance/keys/key-member.ts";
import { locationLabel } from "../../maintenance/keys/key-member.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import type { KeyHolder, Unlock } from "../../repository/packs/keys.ts";
import { storeWords } from "../../repository/store/store-kinds.ts";
import type { SkippedLocation } from "../output/key-changes.ts";
import { keyOf } from "./configured-locations.ts";
import type { KeyLocation, KeyLocations } from "./key-locations.ts";
import { passwordVariable } from "./read-password.ts";
import { givenUnlock, openWhole, type RepositoryFlags, storeOf } from "./repository-options.ts";
import { typedCommand } from "./restore-command.ts";

export interface KeyGroupFlags extends RepositoryFlags {
  readonly keyLocations?: KeyLocations | undefined;
  readonly thisRepositoryOnly?: boolean | undefined;
}

export const sharedKeysHelp =
  "The change applies to the main repository and to each configured copy that shares its password or age key.";

export interface OpenKeyGroup {
  readonly group: KeyGroup;
  readonly skipped: readonly SkippedLocation[];
}

/**
 * Opens the selected repository, and the configured ones that share its password. `newKey` is tried too, because an
 * interrupted change has given it to some of them. Throws what opening any of them throws.
 */
export async function openKeyGroup(command: Command, flags: KeyGroupFlags, newKey?: KeyHolder): Promise<OpenKeyGroup> {
  const { selected, others = [] } = flags.keyLocations ?? {};
  const newUnlock = newKey && "password" in newKey && others.length > 0 ? { password: newKey.password } : undefined;
  let given: Unlock | undefined;
  const onUnlock = (unlock: Unlock): void => {
    given = unlock;
  };
  const first = await openWhole(flags, { onUnlock }).then(
    (repository): KeyMember => ({ repository, unlock: given }),
    (error: unknown) => {
      if (!newUnlock || !isRelightError(error, "WRONG_KEY")) throw error;
      return openWithAny(flags, [newUnlock]).catch(() => Promise.reject(error));
    },
  );
  if (selected === undefined || first.unlock === undefined) return { group: [first], skipped: [] };
  // A password command may prompt, so it runs only once.
  const isGivenByFile = namesKey(flags) && isDeepStrictEqual(keyOf(flags), keyOf(selected.settings));
  const configuredUnlock = isGivenByFile ? given : await readConfiguredUnlock(command, flags, selected);
  const group: [KeyMember, ...KeyMember[]] = [{ ...first, ...describe(selected, configuredUnlock) }];
  const skipped: SkippedLocation[] = [];
  for (const location of others) {
    const { copy, settings } = location;
    const skip = (reason: string): void => void skipped.push({ copy, address: settings.repository, reason });
    if (flags.thisRepositoryOnly) {
      skip(`${Flag.thisRepositoryOnly} was specified`);
      continue;
    }
    const hasSameSource = isDeepStrictEqual(keyOf(settings), keyOf(selected.settings));
    const own = hasSameSource ? configuredUnlock : await givenUnlock(settings).catch(ignoring());
    const hasSameValue = own !== undefined && isDeepStrictEqual(own, configuredUnlock ?? given);
    if (!hasSameSource && !hasSameValue) {
      skip("it has its own password or age key");
      continue;
    }
    const member = await openWithAny(settings, [given, own, newUnlock]).catch((error: unknown) => {
      throw isRelightError(error) ? unopened(command, location, error) : error;
    });
    const { id, encryption } = member.repository.config;
    if (encryption === "none") skip("it is not encrypted");
    else if (group.some(({ repository }) => repository.config.id === id))
      skip("it is a duplicate of another repository");
    else group.push({ ...member, ...describe(location, own) });
  }
  return { group, skipped };
}

/** Undefined if this process cannot know it. A removal then throws, unless the configuration names no key at all. */
async function readConfiguredUnlock(
  command: Command,
  flags: KeyGroupFlags,
  { settings }: KeyLocation,
): Promise<Unlock | undefined> {
  try {
    return await givenUnlock(settings);
  } catch (error) {
    if (!isRelightError(error)) throw error;
    if (command.name() !== "remove" || flags.thisRepositoryOnly) return undefined;
    throw refusal(command, "cannot check whether the configured password or age key needs this key", error);
  }
}

async function openWithAny(flags: RepositoryFlags, unlocks: readonly (Unlock | undefined)[]): Promise<KeyMember> {
  const { Repository } = await import("../../repository/repository.ts");
  const store = await storeOf(flags);
  let failure: unknown;
  for (const unlock of new Set(unlocks)) {
    if (unlock === undefined) continue;
    try {
      return { repository: await Repository.open(store, unlock), unlock };
    } catch (error) {
      if (!isRelightError(error, "WRONG_KEY")) throw error;
      failure ??= error;
    }
  }
  throw failure;
}

function describe({ copy, settings }: KeyLocation, unlock: Unlock | undefined): Omit<KeyMember, "repository"> {
  const { identity, passwordFile, passwordCommand } = settings;
  // The command may contain the password.
  const source =
    identity?.join(", ") ??
    passwordFile ??
    (passwordCommand ? "the secret that `password_command` prints" : `the agent's ${passwordVariable} setting`);
  const words = copy === undefined ? storeWords(settings) : [Flag.copy, copy];
  return { location: { copy, words }, configured: unlock && { unlock, source } };
}

function unopened(command: Command, location: KeyLocation, error: RelightError): RelightError {
  const subject = `cannot open ${locationLabel(location.copy)}, which shares the password or age key`;
  if (error.code !== "WRONG_KEY") return refusal(command, subject, error);
  const { words = [] } = describe(location, undefined).location ?? {};
  const { passwordFile: current = "<current password file>" } = location.settings;
  const repair = suggested`relight key add ${{ typed: words }} --password-file ${"<old password file>"} --new-password-file ${current}`;
  return refusal(
    command,
    subject,
    error,
    hintWith`If an earlier password change left it out, add the current password to it: ${repair}\n         `,
  );
}

function refusal(
  command: Command,
  subject: string,
  error: RelightError,
  advice: Hint | string = "Fix the cause, and rerun the command. ",
): RelightError {
  return new RelightError(error.code, `${subject}: ${error.message}. No keys were changed`, {
    cause: error,
    hint: hintWith`${advice}To change only the selected repository, run: ${typedCommand(command, [Flag.thisRepositoryOnly])}`,
  });
}
