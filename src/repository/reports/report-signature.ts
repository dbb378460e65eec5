import type { KeyedHash } from "../snapshots/keyed-hash.ts";

/** A report, as it is signed. */
export interface SignedReport {
  readonly id: string;
  readonly report: object;
}

/** What a copy adds to a report. Its own keys could not confirm the signature that is printed on the original. */
export interface CopiedReport {
  readonly originalSignature?: string | undefined;
}

/** Short enough to be typed from paper. Without the repository's key nobody can make one. */
export function signatureOf({ hash }: { readonly hash: KeyedHash }, { id, report }: SignedReport): string {
  const { originalSignature }: CopiedReport = report;
  return originalSignature ?? `${markOf(id)}-${hash.of(Buffer.from(`report ${id}\n${JSON.stringify(report)}`))}`;
}

/** The random part of a report's id. */
export const markOf = (id: string): string => id.split("-")[1] ?? "";
