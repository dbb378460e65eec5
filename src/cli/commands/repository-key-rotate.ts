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
        "Creates new keys for all future backups. Older backups do not change, so anybody who copied the old keys can\n" +
          "still read them. To re-encrypt them, use `relight copy` to another repository, and delete this one.",
      ),
  )
    .addOption(flagOption("newPasswordFile", "file with the new password (default: keep the current one)"))
    .addOption(flagOption("recipient", "public age key whose owner can open the repository from now on"))
    .addOption(flagOption("removeOthers"))
    .addOption(dryRunOption("say which keys would be removed; change nothing"))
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
            `${lost}${id === null ? "New keys would be made.\n" : `New keys are in use. The only key is ${id}.\n`}`,
          );
        },
        json: ({ oldVersions, ...rotation }, exitCode) =>
          printSummary("key rotate", exitCode, {
            dry_run: dryRun,
            ...rotation,
            old_versions: oldVersionsJson(oldVersions),
          }),
        remarks: ({ oldVersions }) => warnOfOldVersions(oldVersions, "It opens the backups from before this rotation."),
      },
    }),
  );
}

async function holderOf(flags: Flags): ReturnType<typeof newPassword> {
  if (flags.recipient?.length) return { recipients: flags.recipient };
  return await (flags.newPasswordFile ? newPassword({ passwordFile: flags.newPasswordFile }) : sameHolder(flags));
}
