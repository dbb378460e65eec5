import type { RestoreRequest, StreamDocument } from "../../server/api.ts";

/** `create`: restore a deleted stream. `revert`: write a bucket's old values as new revisions. */
export type RestoreMode = "copy" | "merge" | "replace" | "create" | "revert";

export type RestoreOptions = Pick<RestoreRequest, "append" | "keepOrder" | "tail">;

export interface ModeChoice {
  readonly mode: RestoreMode;
  readonly label: string;
  readonly effect: string;
}

type Stream = Pick<StreamDocument, "row" | "kind" | "supportsTail">;

const copy: ModeChoice = {
  mode: "copy",
  label: "Restore under a new name",
  effect: "Creates a copy. Existing streams are not changed.",
};

const replace: ModeChoice = {
  mode: "replace",
  label: "Replace the existing stream",
  effect: "Deletes newer messages. A safety backup is taken first.",
};

/** The first mode is the default, and changes no existing stream. Pure. */
export function availableModes({ row, kind }: Stream): readonly [ModeChoice, ...ModeChoice[]] {
  if (!row.isPresent) {
    return [
      {
        mode: "create",
        label: "Restore under the original name",
        effect: "Recreates the deleted stream and its consumers.",
      },
      copy,
    ];
  }
  if (kind === "stream") {
    return [
      copy,
      {
        mode: "merge",
        label: "Merge into the existing stream",
        effect: "Restores missing messages and keeps current messages.",
      },
      replace,
    ];
  }
  const entries = kind === "bucket" ? "keys" : "objects";
  return [
    copy,
    {
      mode: "revert",
      label: `Revert all ${entries} to this point in time`,
      effect: "Writes the old values as new revisions.",
    },
    { mode: "merge", label: `Restore only the missing ${entries}`, effect: `Existing ${entries} keep their values.` },
    replace,
  ];
}

/** Which options have an effect. Pure. */
export function applicableOptions(
  { kind, supportsTail }: Stream,
  mode: RestoreMode,
  { append }: RestoreOptions,
): Readonly<Record<keyof RestoreOptions, boolean>> {
  const mergesMessages = mode === "merge" && kind === "stream";
  return { append: mergesMessages, keepOrder: mergesMessages && !append, tail: supportsTail };
}

/** Drops the options that were selected for another mode, and are now hidden. Pure. */
export function effectiveOptions(stream: Stream, mode: RestoreMode, options: RestoreOptions): RestoreOptions {
  const applies = applicableOptions(stream, mode, options);
  return {
    append: applies.append ? options.append : undefined,
    keepOrder: (applies.keepOrder && options.keepOrder) || undefined,
    tail: (applies.tail && options.tail) || undefined,
  };
}
