import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { hostUser } from "../system/host-user.ts";
import { notEncrypted } from "./not-encrypted.ts";
import type { Repository } from "./repository.ts";
import { locationNames } from "./store/locations.ts";
import type { StoreSettings } from "./store/store-kinds.ts";
import { listTrustRecords, readTrustRecord, type TrustRecord, writeTrustRecord } from "./trust-records.ts";

type Identified = Pick<Repository, "config" | "fingerprint" | "store">;

/** Records that could not be saved. They still protect an agent that reopens its repository. */
const unsaved = new Map<string, TrustRecord>();

/**
 * Decides whether this host may write messages to the repository at a location. Anybody with write access to the storage
 * can substitute a repository that they can read: an unencrypted one, or one encrypted to the host's public age key.
 * So the host trusts the first repository that it writes to, like SSH's known_hosts.
 */
export class LocationTrust {
  readonly #locations: readonly string[];
  readonly #requiresEncryption: boolean;

  private constructor(locations: readonly string[], requiresEncryption: boolean) {
    this.#locations = locations;
    this.#requiresEncryption = requiresEncryption;
  }

  /** `requiresEncryption`: the caller was given a password or a key. */
  static async at(
    address: string,
    settings: StoreSettings,
    { requiresEncryption = false } = {},
  ): Promise<LocationTrust> {
    return new LocationTrust(await locationNames(address, settings), requiresEncryption);
  }

  /** The location's name, with symlinks resolved. */
  get location(): string | undefined {
    return this.#locations.at(-1);
  }

  /** The reason not to write messages to this repository: NOT_ENCRYPTED or REPOSITORY_CHANGED. Records nothing. */
  async findRefusal(repository: Identified): Promise<RelightError | undefined> {
    const { config, fingerprint, store } = repository;
    const records = (await Promise.all(this.#locations.map(findRecord))).filter((record) => record !== undefined);
    const isConfirmed = records.some(({ confirmed }) => confirmed === fingerprint);
    const conflict = isConfirmed ? undefined : records.find((record) => record.fingerprint !== fingerprint);
    // Where an encrypted repository was, the advice to omit the key would complete the substitution.
    const wasEncrypted = conflict !== undefined && conflict.encryption !== "none";
    if (this.#requiresEncryption && config.encryption === "none" && !wasEncrypted) return notEncrypted(store);
    return conflict && repositoryChanged(conflict, repository);
  }

  /** Call it before messages are written. Throws the refusal, or else remembers the repository. */
  async admit(repository: Identified): Promise<void> {
    const refusal = await this.findRefusal(repository);
    if (refusal) throw refusal;
    await this.remember(repository);
  }

  /**
   * The same for a restore's safety backup. A restore must not wait for a confirmation, for example after the off-site
   * copy has been put in place. So it may write to another repository, without trusting it for backups, if that exposes
   * nothing: no outsider can create a repository that our password opens, and an unencrypted one had no secrets.
   */
  async admitForRestore(repository: Identified, { hasAgeKey }: { readonly hasAgeKey: boolean }): Promise<void> {
    const refusal = await this.findRefusal(repository);
    if (!refusal) return await this.remember(repository);
    if (refusal.code !== "REPOSITORY_CHANGED") throw refusal;
    const isOpenedByPassword = repository.config.encryption !== "none" && !hasAgeKey;
    const records = await Promise.all(this.#locations.map(findRecord));
    const wasUnencrypted = records.every((record) => record === undefined || record.encryption === "none");
    if (!isOpenedByPassword && !wasUnencrypted) throw refusal;
  }

  /** Trusts this repository instead of any earlier one. Never throws: a read-only home must not stop backups. */
  async remember({ config: { id, encryption }, fingerprint }: Identified): Promise<void> {
    for (const location of this.#locations) {
      const saved = await readTrustRecord(location);
      const record = { location, id, encryption, fingerprint };
      unsaved.delete(location);
      if (saved?.fingerprint !== fingerprint) await writeTrustRecord(record).catch(() => unsaved.set(location, record));
    }
  }
}

const findRecord = async (location: string): Promise<TrustRecord | undefined> =>
  (await readTrustRecord(location)) ?? unsaved.get(location);

const checkDigits = 8;

/**
 * The fingerprint, followed by check digits that identify the record. So the confirmation needs neither the password nor
 * the storage credentials, which may exist only in the agent's environment, and a mistyped code matches nothing.
 */
const confirmationCode = (record: TrustRecord, fingerprint: string): string =>
  fingerprint + createHash("sha256").update(`${record.location}\n${fingerprint}`).digest("hex").slice(0, checkDigits);

/** Accepts the code of REPOSITORY_CHANGED, and returns its location. Throws USAGE, FILE_SYSTEM. */
export async function confirmRepository(code: string, { dryRun = false } = {}): Promise<string> {
  const fingerprint = code.slice(0, -checkDigits);
  const record = (await listTrustRecords()).find((candidate) => confirmationCode(candidate, fingerprint) === code);
  if (record === undefined) {
    throw new RelightError("USAGE", `the code matches no repository that ${describeWriter()} has written to`, {
      hint: "Copy the whole command from the error or alarm, and run it on the host and as the user named there.",
    });
  }
  if (!dryRun) await writeTrustRecord({ ...record, confirmed: fingerprint });
  return record.location;
}

function repositoryChanged(record: TrustRecord, { config, fingerprint, store }: Identified): RelightError {
  const change =
    record.id === config.id
      ? "it has the same ID but different encryption keys"
      : `its ID changed from ${record.id.slice(0, 8)} to ${String(config.id).slice(0, 8)}`;
  const encryption = config.encryption === "none" ? ", and it is not encrypted" : "";
  const warning = "Find out who replaced the repository: they may be able to read new backups.";
  return new RelightError(
    "REPOSITORY_CHANGED",
    `repository ${store.address} was replaced since this host last wrote to it: ${change}${encryption}`,
    {
      context: { repository: store.address },
      hint:
        unsaved.get(record.location) === record
          ? `${warning} If the change is intended, restart Relight.`
          : hintWith`${warning} If the change is intended, run as ${describeWriter()}: ${suggested`relight key trust ${confirmationCode(record, fingerprint)}`}`,
    },
  );
}

const describeWriter = (): string => `user ${hostUser()} on ${hostname()}`;
