import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { countText } from "../../text/text.ts";
import {
  addRepositoryOptions,
  examples,
  newPassword,
  openRepository,
  type RepositoryFlags,
  sameHolder,
} from "../options/repository-options.ts";
import { collect } from "../options/values.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { type DryRunFlags, runCommand } from "../run-command.ts";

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
    .option("--new-password-file <file>", "file with the new password (default: keep the current one)")
    .option("--recipient <key>", "public age key whose owner can open the repository from now on", collect)
    .option("--remove-others", "remove all other keys, because they cannot open future backups")
    .option("--dry-run", "say which keys would be removed; change nothing")
    .option("--json", "one JSON document on stdout")
    .addHelpText(
      "after",
      examples("key rotate -r /backups/nats", "key rotate --new-password-file new.txt --remove-others"),
    );
  command.action(async ({ dryRun = false, ...flags }: Flags) => {
    await runCommand(command, {}, async () => {
      const repository = await openRepository(flags);
      const { config, keyRing, store } = repository;
      if (config.encryption === "none") {
        throw new RelightError("USAGE", `${store.address} is not encrypted`, {
          hint: "Make a repository with a password, and use relight copy.",
        });
      }
      keyRing.checkReads();
      const { refuseLosingKeys } = await import("../../repository/keys/key-ring.ts");
      await refuseLosingKeys(repository);
      const others = await keyRing.others();
      if (others.length > 0 && !flags.removeOthers && !dryRun) {
        const message = `${countText(others.length, "other key")} would not open future backups: ${others.join(", ")}`;
        throw new RelightError("USAGE", message, {
          hint: "Pass --remove-others, then give their owners new keys with relight key add.",
        });
      }
      const id = dryRun ? null : await keyRing.rotate(await holderOf(flags));
      if (flags.json) printSummary("key rotate", ExitCode.ok, { dry_run: dryRun, id, removed: others });
      else {
        const lost = others.length > 0 ? `${dryRun ? "Would remove" : "Removed"} ${others.join(", ")}. ` : "";
        printText(
          `${lost}${id === null ? "New keys would be made.\n" : `New keys are in use. The only key is ${id}.\n`}`,
        );
      }
      return ExitCode.ok;
    });
  });
}

async function holderOf(flags: Flags): ReturnType<typeof newPassword> {
  if (flags.recipient?.length) return { recipients: flags.recipient };
  return await (flags.newPasswordFile ? newPassword({ passwordFile: flags.newPasswordFile }) : sameHolder(flags));
}
