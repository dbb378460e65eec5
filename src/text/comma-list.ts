/**
 * The names that a stream pattern such as "TMP_*,LOGS" was probably meant to list, or undefined if it has no comma. Use
 * them only in messages: a stream name may contain a comma, so splitting a pattern could change what is backed up.
 */
export const suspectedList = (pattern: string): readonly string[] | undefined =>
  pattern.includes(",") ? pattern.split(",").filter(Boolean) : undefined;
