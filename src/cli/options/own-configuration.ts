import { accessSync, constants, existsSync, realpathSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { homeDirectory } from "../../jetstream/connection/file-reference.ts";

/** Where `relight setup` puts the agent's file. */
export const ownConfiguration = (): string =>
  join(process.env.XDG_CONFIG_HOME || join(homeDirectory(process.env), ".config"), "relight", "relight.yaml");

/** That file, if it is there. An empty RELIGHT_CONFIG switches it off. */
export const foundConfiguration = (): string | undefined =>
  process.env.RELIGHT_CONFIG === undefined && existsSync(ownConfiguration()) ? ownConfiguration() : undefined;

/** The image and the systemd units name this file, also where no agent runs and it is not there. */
export const systemConfiguration = "/etc/relight/relight.yaml";

const namesMissingSystemFile = (): boolean =>
  process.env.RELIGHT_CONFIG === systemConfiguration && !existsSync(systemConfiguration);

/** In a container with a read-only root, setup has written the user's own file. That then counts as named. */
export function preferOwnToMissing(): void {
  if (namesMissingSystemFile() && existsSync(ownConfiguration())) process.env.RELIGHT_CONFIG = ownConfiguration();
}

/** The file that setup writes unless a flag names one. Commands find it by themselves. */
export function fileForSetup(): string {
  const directory = dirname(systemConfiguration);
  if (process.env.RELIGHT_CONFIG && (!namesMissingSystemFile() || canWrite(directory)))
    return resolve(process.env.RELIGHT_CONFIG);
  // The deb and the rpm link the directory of their user to the system's.
  const own = dirname(ownConfiguration());
  return existsSync(own) && realpathSync(own) === directory ? systemConfiguration : resolve(ownConfiguration());
}

function canWrite(directory: string): boolean {
  try {
    accessSync(existsSync(directory) ? directory : dirname(directory), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
