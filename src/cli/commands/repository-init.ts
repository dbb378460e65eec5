import { type Command, InvalidArgumentError } from "commander";
import { ignoring } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { defaultKeyName } from "../../repository/keys/key-names.ts";
import type { KeyHolder } from "../../repository/packs/keys.ts";
import { expiryWarning } from "../../repository/store/bucket-rules.ts";
import type { Store } from "../../repository/store/store.ts";
import { isConfigured, namesCopy } from "../options/configured-options.ts";
import { flagOption } from "../options/flag-option.ts";
import {
  addRepositoryOptions,
  newPassword,
  openWhole,
  type RepositoryFlags,
  sameHolder,
  storeOf,
  trustOf,
} from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { printMessage, printSummary, printText, printWarning } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";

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
    .addOption(flagOption("keyName").conflicts("encryption"))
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
    if (namesCopy(command)) throw new InvalidArgumentError(`${Flag.copy} already specifies the location.`);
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
                flags.copy === undefined
                  ? hintWith`Created repository ${address}\nTo create the first backup, run: ${suggested`relight backup`}\n`
                  : hintWith`Created repository ${address}\nTo copy the backups to it, run: ${suggested`relight copy`}\n`,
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
  const holder = flags.encryption
    ? { ...(await holderOf(command, flags)), name: flags.name ?? defaultKeyName() }
    : undefined;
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

interface InitFlags extends RepositoryFlags, DryRunFlags {
  readonly recipient?: readonly string[];
  readonly name?: string;
  readonly encryption: boolean;
  readonly ifMissing?: boolean;
}

async function holderOf(command: Command, flags: InitFlags): Promise<KeyHolder> {
  if (flags.recipient?.length) return { recipients: flags.recipient };
  // The agent has to open it with the key that its file names.
  return await (isConfigured(command, "identity") ? sameHolder(flags) : newPassword(flags));
}
