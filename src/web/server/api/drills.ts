import type { DrilledSite } from "../../../maintenance/overview/restore-drill-report.ts";

export interface DrillsDocument {
  readonly drills: readonly DrillRow[];
}

export interface DrillRow {
  readonly id: string;
  readonly at: string;
  readonly passed: boolean;
  readonly streams: number;
  readonly messages: number;
  readonly totalMs: number;
  /** Says what was only read, if a stream did not fit. `messages` counts the restored ones. */
  readonly partial?: string | undefined;
  /** The time and the age of the oldest backup that was restored, if the report has them. */
  readonly backup?: { readonly text: string; readonly isOld: boolean };
}

export interface DrillDocument extends DrillRow {
  readonly serverVersion: string;
  /** Only of a drill of the whole site. */
  readonly site?: DrilledSite | undefined;
  readonly phases: readonly { readonly name: string; readonly ms: number }[];
  readonly results: readonly {
    readonly stream: string;
    readonly messages: number;
    readonly text: string;
    readonly passed: boolean;
  }[];
  /** Anybody who has the repository's key can check it: relight drill verify-report <signature>. */
  readonly signature: string;
}
