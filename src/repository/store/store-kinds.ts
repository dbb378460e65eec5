import { RelightError } from "../../errors.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { hasUserInfo, redactUrl } from "../../text/redact-url.ts";
import { azureKind } from "./azure/azure-kind.ts";
import type { AzureSettings } from "./azure/azure-settings.ts";
import { diskKind } from "./disk/disk-kind.ts";
import { gcsKind } from "./gcs/gcs-kind.ts";
import type { GcsSettings } from "./gcs/gcs-settings.ts";
import { changedStore } from "./guarded-store.ts";
import { loggedStore } from "./logged-store.ts";
import { holdsRepository, respelled, seemsRemote, unclearAddress } from "./other-spellings.ts";
import { type S3Settings, s3Kind } from "./s3/s3-kind.ts";
import type { Store } from "./store.ts";
import type { RetryOptions, StoreKind, StoreOption } from "./store-kind.ts";

/** The settings of all kinds of store. Each kind reads its own. */
export interface StoreSettings extends S3Settings, AzureSettings, GcsSettings {}

const kinds: readonly StoreKind[] = [diskKind, s3Kind, azureKind, gcsKind];

/** The addresses that there are, in words. */
export const addressForms = kinds
  .map(({ form }) => form)
  .join(", ")
  .replace(/, (?!.*, )/, " or ");

/** A setting, with the words that its flags and its key are made of: ["s3", "endpoint"]. */
export interface NamedStoreOption extends StoreOption {
  readonly name: keyof StoreSettings;
  readonly words: readonly string[];
}

export const storeOptions: readonly NamedStoreOption[] = kinds.flatMap(({ options }) =>
  Object.entries<StoreOption>(options).map(([name, option]) => ({
    ...option,
    name: name as keyof StoreSettings,
    words: name.split(/(?=[A-Z])/).map((word) => word.toLowerCase()),
  })),
);

/** Collects the settings for which `find` has a value. */
export const storeSettingsOf = (find: (option: NamedStoreOption) => unknown): StoreSettings =>
  Object.fromEntries(storeOptions.map((option) => [option.name, find(option)]).filter(([, value]) => value));

/** The settings that a suggested command can be given as flags. */
export const storeFlagsOf = (settings: StoreSettings): StoreSettings =>
  storeSettingsOf(({ name, help }) => help && settings[name]);

/** The flags that lead a suggested command to a store that is not open. */
export const storeWords = (settings: StoreSettings & { readonly repository: string }): readonly string[] => [
  ...["-r", settings.repository],
  ...optionWords({ ...storeFlagsOf(settings) }),
];

const schemeOf = (address: string): string | undefined => /^([a-z][a-z0-9+.-]+):\/\//i.exec(address)?.[1];

const kindOf = (address: string): StoreKind | undefined => kinds.find(({ scheme }) => scheme === schemeOf(address));

/** False for a path. */
export const isStoreUrl = (address: string): boolean =>
  schemeOf(address) !== undefined || (seemsRemote(address) && !holdsRepository(address));

/** If the address holds credentials, this says what to do instead. Logs, alarms and reports show addresses. */
export function insteadOfCredentials(address: string): string | undefined {
  const owner = kinds.find(({ secret }) => secret?.test(address));
  if (owner === undefined && !hasUserInfo(address)) return undefined;
  return (owner ?? kindOf(address))?.credentials ?? "set the storage credentials in environment variables";
}

/** Opens the store at an address, without a request. Throws USAGE for an address that no kind of store has. */
export async function openStore(address: string, options: StoreSettings & RetryOptions = {}): Promise<Store> {
  const kind = kindOf(address);
  const instead = insteadOfCredentials(address);
  if (instead !== undefined) {
    const shown = redactUrl(address).replace(/[?;=].*/s, "...");
    throw new RelightError("USAGE", `${shown}: the repository location must not contain credentials`, {
      hint: `Remove the credentials from the URL and ${instead}.`,
    });
  }
  if (kind === diskKind && isStoreUrl(address)) {
    const meant = respelled(address);
    if (meant === undefined) throw unclearAddress(address, addressForms);
    // The address of an S3 store keeps its server, because commands and hints open it again.
    return await (meant.s3Endpoint ? openAs(s3Kind, address, options) : openStore(meant.address, options));
  }
  if (kind === undefined)
    throw new RelightError("USAGE", `invalid repository location ${address}: expected ${addressForms}`);
  return await openAs(kind, address, options);
}

async function openAs(kind: StoreKind, address: string, options: StoreSettings & RetryOptions): Promise<Store> {
  const store = loggedStore(await kind.open(address, options));
  const own = storeSettingsOf(({ name }) => name in kind.options && options[name]);
  const flags = optionWords({ ...storeFlagsOf(own) });
  return flags.length > 0 ? changedStore(store, { flags }) : store;
}
