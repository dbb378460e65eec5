import { RelightError } from "../../errors.ts";
import { goSource } from "./fetch-from-go.ts";
import { pypiSource } from "./fetch-from-pypi.ts";
import { releaseSource } from "./fetch-from-release.ts";
import type { ServerSource } from "./server-source.ts";

/** Official releases come first, then builds from source, then builds of others. */
const allSources: readonly ServerSource[] = [releaseSource, goSource, pypiSource];

/** The sources that $RELIGHT_SERVER_SOURCES names ("go,pypi"), in that order. Default: all. */
export function serverSources(env: NodeJS.ProcessEnv): readonly ServerSource[] {
  const names = env.RELIGHT_SERVER_SOURCES?.split(",").map((name) => name.trim());
  if (!names?.some(Boolean)) return allSources;
  return names.map((name) => {
    const source = allSources.find((one) => one.name === name);
    if (source) return source;
    const known = allSources.map((one) => one.name).join(", ");
    throw new RelightError("USAGE", `RELIGHT_SERVER_SOURCES names "${name}", which is not a source of nats-server`, {
      hint: `Use these names, separated by commas: ${known}.`,
    });
  });
}
