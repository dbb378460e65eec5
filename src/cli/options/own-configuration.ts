import { existsSync } from "node:fs";
import { join } from "node:path";
import { homeDirectory } from "../../jetstream/connection/file-reference.ts";

/** Where `relight setup` puts the agent's file. */
export const ownConfiguration = (): string =>
  join(process.env.XDG_CONFIG_HOME || join(homeDirectory(process.env), ".config"), "relight", "relight.yaml");

/** That file, if it is there. An empty RELIGHT_CONFIG switches it off. */
export const foundConfiguration = (): string | undefined =>
  process.env.RELIGHT_CONFIG === undefined && existsSync(ownConfiguration()) ? ownConfiguration() : undefined;
