import type { InstallationKind } from "./installation.ts";

export const accidentKinds = ["purge", "deletion", "key", "consumer", "replacement", "disk"] as const;
export type AccidentKind = (typeof accidentKinds)[number];

/**
 * How the operator recovers. `cli`: with commands, and without an agent. `agent`: by pasting the commands of the agent's
 * alarms and of the web UI's plans, which have connection flags. `web`: through the API of the web UI.
 */
export const interfaceKinds = ["cli", "agent", "web"] as const;
export type InterfaceKind = (typeof interfaceKinds)[number];

/** One accident in one kind of installation: a cell of the soak's table. */
export interface Cell {
  readonly version: string;
  readonly installation: InstallationKind;
  readonly accident: AccidentKind;
  readonly via: InterfaceKind;
}

export interface CellResult {
  readonly cell: Cell;
  /** Empty if the cell has passed. */
  readonly faults: readonly string[];
  /** Whether the recovery has exited with code 3 to have the operator check copies. */
  readonly hasManualChecks?: boolean;
  /** Whether the server has damaged a mirror, which Relight has reported and the operator has created again. */
  readonly hasLostMirror?: boolean;
  /** The commands and requests of the recovery, with their results. */
  readonly transcript: readonly string[];
}
