import { shellCommand } from "../../shell-command.ts";

/**
 * The command that was typed (`words`, without "relight") with credentials of further accounts added. A `--release
 * ACCOUNT/*` of those accounts is removed, as their streams can be seen now.
 */
export function withAccounts(words: readonly string[], accounts: readonly string[]): string {
  const released = new Set(accounts.map((account) => `${account}/*`));
  const kept = words.filter((word, index) => {
    if (released.has(word)) return false;
    const next = words.slice(index + 1).find((one) => !released.has(one));
    return word !== "--release" || (next !== undefined && !next.startsWith("--"));
  });
  const added = accounts.map((account) => `--account-context <context of account ${account}>`);
  return [shellCommand`relight ${{ typed: kept }}`, ...added].join(" ");
}
