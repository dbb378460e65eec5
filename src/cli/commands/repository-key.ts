import type { Command } from "commander";
import type { KeyChange } from "../../maintenance/keys/key-member.ts";
import { defaultKeyName } from "../../repository/keys/key-names.ts";
import { flagOption } from "../options/flag-option.ts";
import { type KeyGroupFlags, openKeyGroup, sharedKeysHelp } from "../options/open-key-group.ts";
import {
  additionalPassword,
  addRepositoryOptions,
  examples,
  type RepositoryFlags,
  storeOf,
} from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { type KeyOutcome, keyChangesJson, locationClause, printSkipped } from "../output/key-changes.ts";
import { oldVersionsJson, warnOfOldVersions } from "../output/old-key-versions.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { renderTable } from "../output/table.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";
import { registerKeyRotate } from "./repository-key-rotate.ts";
import { registerKeyTrust } from "./repository-key-trust.ts";

export function registerKey(parent: Command): void {
  const key = parent.command("key").description("manage repository keys (passwords and age keys)");
  registerKeyAdd(key);
  registerKeyList(key);
  registerKeyRemove(key);
  registerKeyRotate(key);
  registerKeyTrust(key);
}

interface AddFlags extends KeyGroupFlags, DryRunFlags {
  readonly newPasswordFile?: string;
  readonly recipient?: readonly string[];
  readonly name?: string;
  readonly writeOnly?: boolean;
}

function registerKeyAdd(key: Command): void {
  const command = addRepositoryOptions(
    key
      .command("add")
      .summary("add a password or an age key to the repository")
      .description(`Adds a password or an age key.\n${sharedKeysHelp}`),
  )
    .addOption(flagOption("newPasswordFile"))
    .addOption(flagOption("recipient", "add this age public key instead of a password"))
    .addOption(flagOption("keyName"))
    .addOption(flagOption("writeOnly"))
    .addOption(flagOption("thisRepositoryOnly"))
    .addOption(dryRunOption("validate the new key without adding it"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("key add --name alice", "key add -r /backups/nats --recipient age1... --write-only"),
    );
  command.action(({ dryRun = false, writeOnly = false, name = defaultKeyName(), ...flags }: AddFlags) =>
    performCommand<KeyOutcome, KeyChange>(command, {
      call: async (context) => {
        const { addKey } = await import("../../maintenance/keys/add-key.ts");
        const opened = await openKeyGroup(command, flags);
        const holder = flags.recipient?.length
          ? { recipients: flags.recipient }
          : await additionalPassword(flags, flags.newPasswordFile);
        const changes = await addKey(context, opened.group, { holder: { ...holder, name }, writeOnly, dryRun });
        return { ...opened, changes };
      },
      renderer: {
        eventText: ({ member, id, isReused }) => {
          if (isReused) printText(`The new password already has key ${id}${locationClause("in", member)}\n`);
          else printText(`${id === null ? "Would add a key" : `Added key ${id}`}${locationClause("to", member)}\n`);
        },
        text: printSkipped,
        json: (outcome, exitCode) =>
          printSummary("key add", exitCode, {
            dry_run: dryRun,
            id: dryRun ? null : (outcome.changes[0]?.id ?? null),
            repositories: keyChangesJson(outcome),
          }),
      },
    }),
  );
}

function registerKeyList(key: Command): void {
  const command = addRepositoryOptions(key.command("list").summary("list the repository's keys"))
    .addOption(jsonOption())
    .addHelpText("after", examples("key list -r /backups/nats", "key list --copy offsite"));
  command.action((flags: RepositoryFlags) =>
    performCommand(command, {
      call: async () => {
        const { listKeys } = await import("../../repository/keys/key-files.ts");
        return await listKeys(await storeOf(flags));
      },
      renderer: {
        text: (keys) => {
          const rows = keys.map(({ id, opens, added, name = "" }) => [id, opens, added.slice(0, 19), name]);
          printText(renderTable(["Key", "Type", "Added (UTC)", "Name"], rows));
          for (const { id } of keys.filter(({ withdrawn }) => withdrawn)) {
            printText(`Key ${id} was removed, but the storage has not deleted it. It can still decrypt backups.\n`);
          }
        },
        json: (keys, exitCode) => printSummary("key list", exitCode, { keys }),
      },
    }),
  );
}

function registerKeyRemove(key: Command): void {
  const command = addRepositoryOptions(
    key
      .command("remove <id>")
      .summary("remove a key (existing copies of the key file still work)")
      .description(`Removes a key. Existing copies of the key file still work.\n${sharedKeysHelp}`),
  )
    .addOption(flagOption("thisRepositoryOnly"))
    .addOption(dryRunOption("check that the key can be removed, without removing it"))
    .addOption(jsonOption())
    .addHelpText("after", examples("key remove 1a2b3c4d -r /backups/nats"));
  command.action((id: string, { dryRun = false, ...flags }: KeyGroupFlags & DryRunFlags) =>
    performCommand<KeyOutcome, KeyChange>(command, {
      call: async (context) => {
        const { removeKey } = await import("../../maintenance/keys/remove-key.ts");
        const opened = await openKeyGroup(command, flags);
        return { ...opened, changes: await removeKey(context, opened.group, id, { dryRun }) };
      },
      renderer: {
        eventText: ({ member, removed }) => {
          if (removed.length === 0) printText(`No matching key${locationClause("in", member)}\n`);
          for (const keyId of removed)
            printText(`${dryRun ? "Would remove" : "Removed"} key ${keyId}${locationClause("from", member)}\n`);
        },
        text: printSkipped,
        json: (outcome, exitCode) => {
          const [{ oldVersions = [] } = {}] = outcome.changes;
          printSummary("key remove", exitCode, {
            dry_run: dryRun,
            id,
            old_versions: oldVersionsJson(oldVersions),
            repositories: keyChangesJson(outcome),
          });
        },
        remarks: ({ changes }) => {
          const opened = "The removed key can decrypt all backups, including new backups, until you rotate the keys.";
          for (const { oldVersions } of changes) warnOfOldVersions(oldVersions, opened);
        },
      },
    }),
  );
}
