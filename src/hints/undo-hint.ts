/** Begins the hint of a restore that finds its stream in use. */
export const undoHint = "To recover from a purge or another data loss with a repository, use `relight undo`.";
