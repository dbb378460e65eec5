import { isStreamName } from "../formats/directory/backup-json.ts";
import type { ConnectionFlags } from "../jetstream/connection/resolve-connection-settings.ts";
import { type StoreSettings, storeOptions } from "../repository/store/store-kinds.ts";
import { type OptionType, type OptionTypes, optionType } from "../system/check-options.ts";

const { any, boolean, milliseconds, strings } = optionType;

const isDate = (value: unknown): boolean => value instanceof Date && !Number.isNaN(value.getTime());

const moment: OptionType = {
  description: 'a valid Date, "latest", a snapshot ID, or a time such as "10m ago"',
  fits: (value) => isDate(value) || (typeof value === "string" && value !== ""),
};

const streamName: OptionType = {
  description: "a stream name without spaces, dots, wildcards or slashes",
  fits: (value) => typeof value === "string" && isStreamName(value),
};

/** The options of each call of the library. The command line gets the same checks from the declarations of its flags. */
export const optionsOf = {
  open: {
    password: any,
    identities: strings,
    meanwhile: any,
    asOf: { description: "a valid Date", fits: isDate },
    site: any,
    ...(Object.fromEntries<OptionType>(storeOptions.map(({ name }) => [name, any])) as OptionTypes<StoreSettings>),
  },
  backup: {
    streams: strings,
    exclude: strings,
    expectPurges: strings,
    expectDeletions: strings,
    compareWithinMs: milliseconds,
    repack: boolean,
    system: any,
    signal: any,
  },
  read: { at: moment, onWarning: any, signal: any },
  restore: {
    streams: strings,
    as: streamName,
    at: moment,
    onWarning: any,
    onLossReport: any,
    system: any,
    signal: any,
  },
  verify: { readData: boolean, signal: any },
  deletion: { dryRun: boolean },
};

/** Without its `server`, a call would go to the server of the environment or of the selected context. */
export const serverSettings: OptionTypes<ConnectionFlags> = {
  server: any,
  user: any,
  password: any,
  token: any,
  creds: any,
  nkey: any,
  jwt: any,
  seed: any,
  tlscert: any,
  tlskey: any,
  tlsca: any,
  tlsfirst: any,
  timeout: any,
  socksProxy: any,
  jsApiPrefix: any,
  jsDomain: any,
  inboxPrefix: any,
  connectionName: any,
  context: any,
};
