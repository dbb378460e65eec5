import type { Debt } from "./debt.ts";

/** Open debts of this process. They are printed if it ends now. */
export const unpaid = new Set<Debt>();

/** The text to print if the process ends now. Pure. */
export function unpaidText(debts: Iterable<Debt>): string {
  return [...debts]
    .map(({ stream, before, command, note }) => {
      const what = before ? "is deleted or half-made on the server" : "may be half-made on the server";
      const kept = note === null ? "" : `   this note is also in ${note}\n`;
      return `relight: "${stream}" ${what}; to bring it back: ${command}\n${kept}`;
    })
    .join("");
}
