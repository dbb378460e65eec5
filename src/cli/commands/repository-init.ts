import { type Command, InvalidArgumentError } from "commander";
import { ExitCode, isRelightError } from "../../errors.ts";
import type { KeyHolder } from "../../repository/packs/keys.ts";
import type { Repository } from "../../repository/repository.ts";
import { isConfigured } from "../options/configured-options.ts";
import {
  addRepositoryOptions,
  examples,
  newPassword,
  openRepository,
  type RepositoryFlags,
  sameHolder,
  storeOf,
} from "../options/repository-options.ts";
import { collect } from "../options/values.ts";
import { printMessage, printSummary, printText } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { renderTable } from "../output/table.ts";
import { type DryRunFlags, runCommand } from "../run-command.ts";
import { registerKeyRotate } from "./repository-key-rotate.ts";

export function registerInit(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("init")
      .summary("make a repository for incremental, encrypted backups")
      .description(
        "Creates a repository in an empty location. Its backups can be read only with the password or with the secret key of a\n" +
          "recipient. If both are lost, so are the backups.",
      ),
  )
    .option("--recipient <key>", "public age key whose owner can open the repository, instead of a password", collect)
    .option("--no-encryption", "let anybody with access to the store read the messages")
    .option("--if-missing", "succeed if there is a repository already that the key opens")
    .option("--dry-run", "say whether a repository can be made there; change nothing")
    .option("--json", "one JSON document on stdout")
    .addHelpText(
      "after",
      "\nExamples:\n  relight init /backups/nats\n  relight init -r /backups/nats --recipient age1...\n",
    );
  // The option is set while the line is parsed, so that no repository from the agent's file takes its place.
  command.argument("[place]", "", (place) => {
    if ((command.getOptionValue("repository") ?? place) !== place)
      throw new InvalidArgumentError("-r names another place.");
    command.setOptionValueWithSource("repository", place, "cli");
  });
  command.action(async (_place: unknown, flags: InitFlags) => {
    await runCommand(command, {}, async () => {
      const { Repository } = await import("../../repository/repository.ts");
      const store = await storeOf(flags);
      const { dryRun = false } = flags;
      const found = flags.ifMissing ? await openIfThere(flags) : undefined;
      if (found) {
        const { id } = found.config;
        if (flags.json) printSummary("init", ExitCode.ok, { dry_run: dryRun, repository: store.address, id });
        else printText(`Repository ${store.address} is there already\n`);
        return ExitCode.ok;
      }
      await Repository.refuseUsed(store);
      if (dryRun) {
        if (flags.json) printSummary("init", ExitCode.ok, { dry_run: true, repository: store.address, id: null });
        else printText(`Would make repository ${store.address}\n`);
        return ExitCode.ok;
      }
      if (flags.encryption) {
        const secret = flags.recipient?.length || isConfigured(command, "identity") ? "secret key" : "password";
        printMessage(
          `warning: if the ${secret} is lost, every backup is lost. Keep a copy that survives a disaster.\n`,
        );
      }
      const holder = flags.encryption ? await holderOf(command, flags) : undefined;
      const { config } = await Repository.init(store, holder, () => {
        printMessage(
          "note: this store has no conditional writes. Relight works without them, but the agents of earlier releases do\n" +
            "not: two of those could work at once.\n",
        );
      });
      if (flags.json) printSummary("init", ExitCode.ok, { dry_run: false, repository: store.address, id: config.id });
      else printText(suggest(`Made repository ${store.address}\nBack up with: relight backup\n`));
      return ExitCode.ok;
    });
  });
}

interface InitFlags extends KeyFlags {
  readonly encryption: boolean;
  readonly ifMissing?: boolean;
}

async function openIfThere(flags: InitFlags): Promise<Repository | undefined> {
  try {
    return await openRepository(flags);
  } catch (error) {
    if (isRelightError(error, "REPOSITORY_NOT_FOUND")) return undefined;
    throw error;
  }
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
  const key = parent.command("key").description("manage the keys that open a repository");
  const add = addRepositoryOptions(key.command("add").summary("add a password or an age key to the repository"))
    .option("--new-password-file <file>", "file with the new key's password (default: ask)")
    .option("--recipient <key>", "public age key whose owner can open the repository", collect)
    .option("--write-only", "the new key can write and list backups, but read no messages")
    .option("--dry-run", "check the new key; add nothing")
    .option("--json", "one JSON document on stdout");
  add.addHelpText(
    "after",
    examples("key add -r /backups/nats", "key add -r /backups/nats --recipient age1... --write-only"),
  );
  add.action(async (flags: KeyFlags) => {
    await runCommand(add, {}, async () => {
      const { dryRun = false } = flags;
      const { keyRing } = await openRepository(flags);
      const holder = flags.recipient?.length
        ? { recipients: flags.recipient }
        : await newPassword({ passwordFile: flags.newPasswordFile });
      const { encrypterFor } = await import("../../repository/packs/keys.ts");
      await encrypterFor(holder);
      const id = dryRun ? null : await keyRing.add(holder, { messages: !flags.writeOnly });
      if (flags.json) printSummary("key add", ExitCode.ok, { dry_run: dryRun, id });
      else printText(id === null ? "Would add a key\n" : `Added key ${id}\n`);
      return ExitCode.ok;
    });
  });
  const list = addRepositoryOptions(key.command("list").summary("list the keys")).option(
    "--json",
    "one JSON document on stdout",
  );
  list.addHelpText("after", examples("key list -r /backups/nats"));
  list.action(async (flags: KeyFlags) => {
    await runCommand(list, {}, async () => {
      const { listKeys } = await import("../../repository/keys/key-ring.ts");
      const keys = await listKeys(await storeOf(flags));
      if (flags.json) printSummary("key list", ExitCode.ok, { keys });
      else
        printText(
          renderTable(
            ["Key", "Opens with", "Added"],
            keys.map(({ id, opens, added }) => [id, opens, added.slice(0, 19)]),
          ),
        );
      return ExitCode.ok;
    });
  });
  const remove = addRepositoryOptions(
    key.command("remove <id>").summary("remove a key; earlier copies of it still work"),
  )
    .option("--dry-run", "say whether the key can be removed; change nothing")
    .option("--json", "one JSON document on stdout");
  remove.addHelpText("after", examples("key remove 1a2b3c4d -r /backups/nats"));
  remove.action(async (id: string, flags: KeyFlags) => {
    await runCommand(remove, {}, async () => {
      const { dryRun = false } = flags;
      const { refuseLosingKeys } = await import("../../repository/keys/key-ring.ts");
      const repository = await openRepository(flags);
      await refuseLosingKeys(repository);
      await repository.keyRing.remove(id, { dryRun });
      if (flags.json) printSummary("key remove", ExitCode.ok, { dry_run: dryRun, id });
      else printText(`${dryRun ? "Would remove" : "Removed"} key ${id}\n`);
      return ExitCode.ok;
    });
  });
  registerKeyRotate(key);
}
