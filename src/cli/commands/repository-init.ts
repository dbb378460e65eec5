import { type Command, InvalidArgumentError } from "commander";
import { ignoring } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { KeyHolder } from "../../repository/packs/keys.ts";
import { expiryWarning } from "../../repository/store/bucket-rules.ts";
import type { Store } from "../../repository/store/store.ts";
import { isConfigured } from "../options/configured-options.ts";
import { flagOption } from "../options/flag-option.ts";
import {
  additionalPassword,
  addRepositoryOptions,
  examples,
  newPassword,
  openWhole,
  type RepositoryFlags,
  sameHolder,
  storeOf,
  trustOf,
} from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { oldVersionsJson, warnOfOldVersions } from "../output/old-key-versions.ts";
import { printMessage, printSummary, printText, printWarning } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { renderTable } from "../output/table.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";
import { registerKeyRotate } from "./repository-key-rotate.ts";
import { registerKeyTrust } from "./repository-key-trust.ts";

export function registerInit(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("init")
      .summary("create a repository for incremental, encrypted backups")
      .description(
        "Creates a repository in an empty location. Backups can be decrypted only with the password or a recipient's secret\n" +
          "key. If you lose them, the backups cannot be recovered.",
      ),
  )
    .addOption(flagOption("recipient"))
    .addOption(flagOption("noEncryption"))
    .addOption(flagOption("ifMissing"))
    .addOption(dryRunOption("check that a repository can be created, without creating it"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n  relight init /backups/nats\n  relight init -r /backups/nats --recipient age1...\n",
    );
  // The option is set while the line is parsed, so that no repository from the agent's file takes its place.
  command.argument("[location]", "", (place) => {
    if ((command.getOptionValue("repository") ?? place) !== place)
      throw new InvalidArgumentError("-r specifies a different location.");
    command.setOptionValueWithSource("repository", place, "cli");
  });
  command.action((_place: unknown, flags: InitFlags) =>
    performCommand(command, {
      call: async () => {
        const store = await storeOf(flags);
        const made = await init(command, flags, store);
        await tellOfRules(store);
        return made;
      },
      renderer: {
        text: ({ address, id, wasThere }) => {
          if (wasThere) printText(`Repository ${address} already exists\n`);
          else if (id === null) printText(`Would create repository ${address}\n`);
          else
            printText(
              suggest(
                hintWith`Created repository ${address}\nTo create the first backup, run: ${suggested`relight backup`}\n`,
              ),
            );
        },
        json: ({ address, id }, exitCode) =>
          printSummary("init", exitCode, { dry_run: flags.dryRun ?? false, repository: address, id }),
      },
    }),
  );
}

interface Initialized {
  readonly address: string;
  /** Null if a dry run would have made the repository. */
  readonly id: string | null;
  readonly wasThere: boolean;
}

async function init(command: Command, flags: InitFlags, store: Store): Promise<Initialized> {
  const { Repository } = await import("../../repository/repository.ts");
  const { address } = store;
  const found = flags.ifMissing ? await openWhole(flags).catch(ignoring("REPOSITORY_NOT_FOUND")) : undefined;
  // Scripts run this before each backup, so it must not confirm a repository that it did not create.
  if (found) return { address, id: found.config.id, wasThere: true };
  await Repository.refuseUsed(store);
  if (flags.dryRun) return { address, id: null, wasThere: false };
  if (flags.encryption) {
    const secret = flags.recipient?.length || isConfigured(command, "identity") ? "secret key" : "password";
    printWarning(`backups cannot be recovered without the ${secret}. Keep a copy in a safe, separate location.\n`);
  }
  const holder = flags.encryption ? await holderOf(command, flags) : undefined;
  const repository = await Repository.init(store, holder, () => {
    printMessage(
      "note: this storage does not support conditional writes. This Relight version does not need them. With earlier\n" +
        "versions, two agents could become active at the same time.\n",
    );
  });
  await (await trustOf(flags)).remember(repository);
  return { address, id: repository.config.id, wasThere: false };
}

/** It comes last, because a user who may not read the rules sees them only in the expiry of an object. */
async function tellOfRules(store: Store): Promise<void> {
  const { checkBucket } = await import("../../maintenance/check/check-bucket.ts");
  for (const { text, warning, error } of await checkBucket(store)) {
    if (error) printWarning(`${expiryWarning(text)}\n`);
    else if (warning) printMessage(`note: bucket: ${text}. ${warning}\n`);
  }
}

interface InitFlags extends KeyFlags {
  readonly encryption: boolean;
  readonly ifMissing?: boolean;
}

async function holderOf(command: Command, flags: KeyFlags): Promise<KeyHolder> {
  if (flags.recipient?.length) return { recipients: flags.recipient };
  // The agent has to open it with the key that its file names.
  return await (isConfigured(command, "identity") ? sameHolder(flags) : newPassword(flags));
}

interface KeyFlags extends RepositoryFlags, DryRunFlags {
  readonly newPasswordFile?: string;
  readonly recipient?: readonly string[];
  readonly writeOnly?: boolean;
}

export function registerKey(parent: Command): void {
  const key = parent.command("key").description("manage repository keys (passwords and age keys)");
  const add = addRepositoryOptions(key.command("add").summary("add a password or an age key to the repository"))
    .addOption(flagOption("newPasswordFile"))
    .addOption(flagOption("recipient", "add this age public key instead of a password"))
    .addOption(flagOption("writeOnly"))
    .addOption(dryRunOption("validate the new key without adding it"))
    .addOption(jsonOption());
  add.addHelpText(
    "after",
    examples("key add -r /backups/nats", "key add -r /backups/nats --recipient age1... --write-only"),
  );
  add.action(({ dryRun = false, ...flags }: KeyFlags) =>
    performCommand(add, {
      call: async () => {
        const { keyRing } = await openWhole(flags);
        const holder = flags.recipient?.length
          ? { recipients: flags.recipient }
          : await additionalPassword(flags, flags.newPasswordFile);
        const { encrypterFor } = await import("../../repository/packs/keys.ts");
        await encrypterFor(holder);
        return dryRun ? null : await keyRing.add(holder, { messages: !flags.writeOnly });
      },
      renderer: {
        text: (id) => printText(id === null ? "Would add a key\n" : `Added key ${id}\n`),
        json: (id, exitCode) => printSummary("key add", exitCode, { dry_run: dryRun, id }),
      },
    }),
  );

  const list = addRepositoryOptions(key.command("list").summary("list the repository's keys")).addOption(jsonOption());
  list.addHelpText("after", examples("key list -r /backups/nats"));
  list.action((flags: KeyFlags) =>
    performCommand(list, {
      call: async () => {
        const { listKeys } = await import("../../repository/keys/key-files.ts");
        return await listKeys(await storeOf(flags));
      },
      renderer: {
        text: (keys) => {
          const rows = keys.map(({ id, opens, added }) => [id, opens, added.slice(0, 19)]);
          printText(renderTable(["Key", "Type", "Added (UTC)"], rows));
          for (const { id } of keys.filter(({ withdrawn }) => withdrawn)) {
            printText(`Key ${id} was removed, but the storage has not deleted it. It can still decrypt backups.\n`);
          }
        },
        json: (keys, exitCode) => printSummary("key list", exitCode, { keys }),
      },
    }),
  );

  const remove = addRepositoryOptions(
    key.command("remove <id>").summary("remove a key (existing copies of the key file still work)"),
  )
    .addOption(dryRunOption("check that the key can be removed, without removing it"))
    .addOption(jsonOption());
  remove.addHelpText("after", examples("key remove 1a2b3c4d -r /backups/nats"));
  remove.action((id: string, { dryRun = false, ...flags }: KeyFlags) =>
    performCommand(remove, {
      call: async () => {
        const { removeKey } = await import("../../maintenance/rotate-keys.ts");
        return await removeKey(await openWhole(flags), id, { dryRun });
      },
      renderer: {
        text: () => printText(`${dryRun ? "Would remove" : "Removed"} key ${id}\n`),
        json: (oldVersions, exitCode) =>
          printSummary("key remove", exitCode, { dry_run: dryRun, id, old_versions: oldVersionsJson(oldVersions) }),
        remarks: (oldVersions) =>
          warnOfOldVersions(
            oldVersions,
            "The removed key can decrypt all backups, including new backups, until you rotate the keys.",
          ),
      },
    }),
  );

  registerKeyRotate(key);
  registerKeyTrust(key);
}
