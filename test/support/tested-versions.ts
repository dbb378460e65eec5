/** Whether the long loops run (`npm run test:full`). */
export const isLong = process.env.RELIGHT_LONG === "1";

/**
 * The server versions for tests. `usual`: the few versions that show how servers differ. `others`: added by `npm run
 * test:full`.
 */
export function testedVersions(usual: readonly string[], ...others: readonly string[]): readonly string[] {
  return isLong ? [...usual, ...others] : usual;
}

/** The same for the rows of a table of cases. */
export function testedCases<Case>(usual: readonly Case[], ...others: readonly Case[]): readonly Case[] {
  return isLong ? [...usual, ...others] : usual;
}

/** Options of a test about nats-server 2.9. That version has no wheel, and `npm test` compiles nothing. */
export const needs29 = { skip: !isLong && "needs nats-server 2.9: npm run test:full" };

/** The seed of random tests. It is fixed in `npm test`, which must not fail by chance. The long run tries new ones. */
export const testSeed = Number(process.env.RELIGHT_SEED ?? (isLong ? Date.now() % 1_000_000 : 1));

/** The options of a test that only widens what other tests of its file show. */
export const widens = { skip: !isLong && "npm run test:full" };
