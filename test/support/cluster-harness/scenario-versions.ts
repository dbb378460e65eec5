/**
 * True with `npm run test:cluster`, which runs every scenario on every version. `npm test` runs only the most important
 * ones.
 */
export const isWide = process.env.RELIGHT_CLUSTER === "all";

/** The versions for a scenario: `all` with `npm run test:cluster`, `quick` with `npm test`. */
export function scenarioVersions(all: readonly string[], quick: readonly string[]): readonly string[] {
  return isWide ? all : quick;
}
