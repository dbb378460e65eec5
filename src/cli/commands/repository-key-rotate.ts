import type { Command } from "commander";
import { isRelightError } from "../../errors.ts";
import type { KeyChange, KeyGroup } from "../../maintenance/keys/key-member.ts";
import { defaultKeyName } from "../../repository/keys/key-names.ts";
import type { KeyHolder } from "../../repository/packs/keys.ts";
import { nameList } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { type KeyGroupFlags, openKeyGroup, sharedKeysHelp } from "../options/open-key-group.ts";
import { addRepositoryOptions, examples, newPassword, sameHolder } from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { type KeyOutcome, keyChangesJson, locationClause, printSkipped } from "../output/key-changes.ts";
import { oldVersionsJson, warnOfOldVersions } from "../output/old-key-versions.ts";
import { printSummary, printText, printWarning } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";

interface Flags extends KeyGroupFlags, DryRunFlags {
  readonly newPasswordFile?: string;
  readonly recipient?: readonly string[];
  readonly name?: string;
  readonly removeOthers?: boolean;
}

export function registerKeyRotate(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("rotate")
      .summary("encrypt all future backups with new keys")
      .description(
        "Creates new keys for all future backups. Existing backups are not re-encrypted, so anyone with the old keys can\n" +
          "still read them. To re-encrypt them, run `relight copy` to a new repository and delete the old one.\n" +
          sharedKeysHelp,
      ),
  )
    .addOption(
      flagOption("newPasswordFile", "read the new password from this file (default: keep the current password)"),
    )
    .addOption(flagOption("recipient", "encrypt the new keys to this age public key instead of a password"))
    .addOption(flagOption("keyName"))
    .addOption(flagOption("removeOthers"))
    .addOption(flagOption("thisRepositoryOnly"))
    .addOption(dryRunOption("show which keys would be removed without changing anything"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("key rotate -r /backups/nats", "key rotate --new-password-file new.txt --remove-others"),
    );
  command.action(({ dryRun = false, removeOthers = false, ...flags }: Flags) =>
    performCommand<KeyOutcome, KeyChange>(command, {
      call: async (context) => {
        const { rotateKeys } = await import("../../maintenance/keys/rotate-keys.ts");
        const { newPasswordFile: passwordFile, recipient } = flags;
        const newKey = passwordFile && !recipient?.length ? await newPassword({ passwordFile }) : undefined;
        const opened = await openKeyGroup(command, flags, newKey);
        const holder = async (): Promise<KeyHolder> => {
          const name = flags.name ?? defaultKeyName();
          if (recipient?.length) return { recipients: recipient, name };
          if (newKey) return { ...newKey, name };
          return { ...(await sameHolder(flags)), name: flags.name ?? opened.group[0].repository.keyRing.name ?? name };
        };
        const changes = await rotateKeys(context, opened.group, { dryRun, removeOthers, holder }).catch(
          async (error: unknown) => {
            // The new keys are in use all the same.
            if (isRelightError(error, "DELETION_REFUSED")) await askToUpdateCredentials(opened.group);
            throw error;
          },
        );
        return { ...opened, changes };
      },
      renderer: {
        eventText: ({ member, id, removed }) => {
          const lost = removed.length > 0 ? `${dryRun ? "Would remove" : "Removed"} ${removed.join(", ")}. ` : "";
          printText(
            id === null
              ? `${lost}Would create new keys${locationClause("for", member)}.\n`
              : `${lost}Rotated the keys${locationClause("of", member)}. The only active key is ${id}.\n`,
          );
        },
        text: printSkipped,
        json: (outcome, exitCode) => {
          const [{ id = null, removed = [], oldVersions = [] } = {}] = outcome.changes;
          printSummary("key rotate", exitCode, {
            dry_run: dryRun,
            id,
            removed,
            old_versions: oldVersionsJson(oldVersions),
            repositories: keyChangesJson(outcome),
          });
        },
        remarks: async ({ changes, group }) => {
          for (const { oldVersions } of changes)
            warnOfOldVersions(oldVersions, "The old key can still decrypt backups made before this rotation.");
          if (!dryRun) await askToUpdateCredentials(group);
        },
      },
    }),
  );
}

/** Names each configured password or age key that no longer opens its repository. */
async function askToUpdateCredentials(group: KeyGroup): Promise<void> {
  const { findKey } = await import("../../maintenance/keys/key-group.ts");
  const outdated = new Set<string>();
  for (const { repository, configured } of group) {
    // `unlock` is left out, because it belongs to the key from before the rotation.
    if (configured && !(await findKey({ repository }, configured.unlock))) outdated.add(configured.source);
  }
  if (outdated.size === 0) return;
  printWarning(
    `backups will fail until you update ${nameList([...outdated])} with the new password or age key, and restart the agent.\n`,
  );
}
