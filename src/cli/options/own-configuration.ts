import { accessSync, constants, existsSync, realpathSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { xdgPath } from "../../system/home-directory.ts";

/** Where `relight setup` puts the configuration file. Undefined without a home directory. */
export const ownConfiguration = (): string | undefined => xdgPath("XDG_CONFIG_HOME", "relight/relight.yaml");

function existingOwnConfiguration(): string | undefined {
  const file = ownConfiguration();
  return file && existsSync(file) ? file : undefined;
}

/** That file, if it is there. An empty RELIGHT_CONFIG switches it off. */
export const foundConfiguration = (): string | undefined =>
  process.env.RELIGHT_CONFIG === undefined ? existingOwnConfiguration() : undefined;

/** The image and the systemd units name this file, also where no agent runs and it is not there. */
export const systemConfiguration = "/etc/relight/relight.yaml";

const namesMissingSystemFile = (): boolean =>
  process.env.RELIGHT_CONFIG === systemConfiguration && !existsSync(systemConfiguration);

/** In a container with a read-only root, setup has written the user's own file. That then counts as named. */
export function preferOwnToMissing(): void {
  const file = namesMissingSystemFile() && existingOwnConfiguration();
  if (file) process.env.RELIGHT_CONFIG = file;
}

/** The file that setup writes unless a flag names one. Commands find it by themselves. */
export function fileForSetup(): string {
  const directory = dirname(systemConfiguration);
  if (process.env.RELIGHT_CONFIG && (!namesMissingSystemFile() || canWrite(directory)))
    return resolve(process.env.RELIGHT_CONFIG);
  const file = ownConfiguration();
  // The agent also looks for this name in its working directory.
  if (file === undefined) return resolve("relight.yaml");
  // The deb and the rpm link the directory of their user to the system's.
  const own = dirname(file);
  return existsSync(own) && realpathSync(own) === directory ? systemConfiguration : resolve(file);
}

function canWrite(directory: string): boolean {
  try {
    accessSync(existsSync(directory) ? directory : dirname(directory), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
