import { isLong } from "../tested-versions.ts";

/** The versions for a scenario: `all` with `npm run test:full`, `quick` with `npm test`. */
export function scenarioVersions(all: readonly string[], quick: readonly string[]): readonly string[] {
  return isLong ? all : quick;
}
