import { fileNameOf } from "../system/files/file-name-of.ts";

const middle = ".before-restore-";

/** The name of a safety backup, or of a directory of them: "ORDERS.before-restore-20261124T113727Z". Pure. */
export function safetyName(of: string, time: Date): string {
  return `${fileNameOf(of, 160)}${middle}${time.toISOString().replace(/[-:]|\.\d+/g, "")}`;
}

/** Whether this is the name of a safety backup or its note. Names of streams have no dots. Pure. */
export const isSafetyName = (name: string): boolean => /\.before-restore-\d{8}T\d{6}Z/.test(name);
