/** The start of a consumer, in a request to a server. */
interface Start {
  readonly opt_start_seq?: unknown;
}

/**
 * Moves the start of a consumer back to the next message of the stream, which ends at `lastSequence`. Otherwise the
 * consumer would miss all messages before its start. Pure.
 */
export function startWithin<Config extends object>(config: Config & Start, lastSequence: number): Config {
  return Number(config.opt_start_seq ?? 0) > lastSequence + 1 ? { ...config, opt_start_seq: lastSequence + 1 } : config;
}

/** The end of the sentence that says that the consumer was created. Pure. */
export function startNote(config: Start, lastSequence: number): string {
  if (startWithin(config, lastSequence) === config) return "";
  return `, starting at sequence ${lastSequence + 1} instead of ${config.opt_start_seq}, because the stream ends at ${lastSequence}`;
}

/** Keeps the start of an existing consumer: it cannot be changed, and no longer matters. Pure. */
export function withExistingStart<Config extends object>(live: Start | undefined, config: Config & Start): Config {
  const start = live?.opt_start_seq;
  return start && config.opt_start_seq ? { ...config, opt_start_seq: start } : config;
}
