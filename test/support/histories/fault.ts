/** Relight did wrong. Any other error means that the history could not be played, which is no pass either. */
export class Fault extends Error {}
