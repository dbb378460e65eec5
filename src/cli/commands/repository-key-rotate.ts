import type { Command } from "commander";
import { flagOption } from "../options/flag-option.ts";
import {
  addRepositoryOptions,
  examples,
  newPassword,
  openWhole,
  type RepositoryFlags,
  sameHolder,
} from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { oldVersionsJson, warnOfOldVersions } from "../output/old-key-versions.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";

interface Flags extends RepositoryFlags, DryRunFlags {
  readonly newPasswordFile?: string;
  readonly recipient?: readonly string[];
  readonly removeOthers?: boolean;
}

export function registerKeyRotate(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("rotate")
      .summary("encrypt all future backups with new keys")
      .description(
        "Creates new keys for all future backups. Existing backups are not re-encrypted, so anyone with the old keys can\n" +
          "still read them. To re-encrypt them, run `relight copy` to a new repository and delete the old one.",
      ),
  )
    .addOption(
      flagOption("newPasswordFile", "read the new password from this file (default: keep the current password)"),
    )
    .addOption(flagOption("recipient", "encrypt the new keys to this age public key instead of a password"))
    .addOption(flagOption("removeOthers"))
    .addOption(dryRunOption("show which keys would be removed without changing anything"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("key rotate -r /backups/nats", "key rotate --new-password-file new.txt --remove-others"),
    );
  command.action(({ dryRun = false, removeOthers = false, ...flags }: Flags) =>
    performCommand(command, {
      call: async (context) => {
        const { rotateKeys } = await import("../../maintenance/rotate-keys.ts");
        return await rotateKeys(context, await openWhole(flags), {
          dryRun,
          removeOthers,
          holder: () => holderOf(flags),
        });
      },
      renderer: {
        text: ({ id, removed }) => {
          const lost = removed.length > 0 ? `${dryRun ? "Would remove" : "Removed"} ${removed.join(", ")}. ` : "";
          printText(
            `${lost}${id === null ? "Would create new keys.\n" : `Rotated the keys. The only active key is ${id}.\n`}`,
          );
        },
        json: ({ oldVersions, ...rotation }, exitCode) =>
          printSummary("key rotate", exitCode, {
            dry_run: dryRun,
            ...rotation,
            old_versions: oldVersionsJson(oldVersions),
          }),
        remarks: ({ oldVersions }) =>
          warnOfOldVersions(oldVersions, "The old key can still decrypt backups made before this rotation."),
      },
    }),
  );
}

async function holderOf(flags: Flags): ReturnType<typeof newPassword> {
  if (flags.recipient?.length) return { recipients: flags.recipient };
  return await (flags.newPasswordFile ? newPassword({ passwordFile: flags.newPasswordFile }) : sameHolder(flags));
}
