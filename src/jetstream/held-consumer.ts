import type { ConsumerConfig } from "./api-types.ts";

/**
 * A swap holds a pull consumer before it deletes it: the server then refuses new pulls. A pull that waits at the deletion
 * gets "consumer deleted", which ends a nats.go worker for good. The description keeps the real setting, for whoever comes
 * after a kill.
 */
const heldMark = /^held by a swap of relight; max_expires was (\d+)(?:; (.*))?$/s;
/** A refused pull is no activity, so a held consumer also gets a longer `inactive_threshold`, until its worker is back. */
const keptMark = /^kept by a swap of relight; inactive_threshold was (\d+)(?:; (.*))?$/s;
/** The least that servers accept. */
const heldExpiresNs = 1_000_000;

export const isHeld = ({ description }: ConsumerConfig): boolean => heldMark.test(String(description ?? ""));

/** Whether it has another `inactive_threshold` than its own. Pure. */
export const isKeptConsumer = (config: ConsumerConfig): boolean =>
  keptMark.test(String(takingPulls(config).description ?? ""));

/** Whether a swap has changed it, and so has found a worker there. Pure. */
export const isMarked = (config: ConsumerConfig): boolean => isHeld(config) || isKeptConsumer(config);

/** Whether a client may still want it after its stream was gone. Other ephemeral consumers went with their clients. Pure. */
export const isLongLivedConsumer = (config: ConsumerConfig): boolean =>
  Boolean(config.durable_name) || isMarked(config);

const marked = (mark: string, { description }: ConsumerConfig): string =>
  description ? `${mark}; ${description}` : mark;

/** `keptNs`: the `inactive_threshold` that it gets, if it has a shorter one. Pure. */
export function held(config: ConsumerConfig, keptNs: number): ConsumerConfig {
  const own = withoutHold(config);
  const threshold = Number(own.inactive_threshold ?? 0);
  const description = marked(`kept by a swap of relight; inactive_threshold was ${threshold}`, own);
  const kept = threshold > 0 && threshold < keptNs ? { ...own, inactive_threshold: keptNs, description } : own;
  return {
    ...kept,
    max_expires: heldExpiresNs,
    description: marked(`held by a swap of relight; max_expires was ${own.max_expires ?? 0}`, kept),
  };
}

/** The consumer with its own `max_expires`. It may still be kept. Pure. */
export function takingPulls(config: ConsumerConfig): ConsumerConfig {
  const [, expires, description] = heldMark.exec(String(config.description ?? "")) ?? [];
  if (expires === undefined) return config;
  const { max_expires: _held, description: _mark, ...rest } = config;
  return { ...rest, ...(expires !== "0" && { max_expires: Number(expires) }), ...(description && { description }) };
}

/** The consumer's own configuration. Pure. */
export function withoutHold(given: ConsumerConfig): ConsumerConfig {
  const config = takingPulls(given);
  const [, threshold, description] = keptMark.exec(String(config.description ?? "")) ?? [];
  if (threshold === undefined) return config;
  const { description: _mark, ...rest } = config;
  return { ...rest, inactive_threshold: Number(threshold), ...(description && { description }) };
}

/**
 * The configuration with its marks again, if somebody has overwritten the description and kept the hold's settings. An
 * update of nats.js or the CLI does that. `before`: the configuration that the swap has held. Pure.
 */
export function markedAgain(config: ConsumerConfig, before: ConsumerConfig, keptNs: number): ConsumerConfig {
  if (!hasLostMark(config)) return config;
  const { max_expires, inactive_threshold } = withoutHold(before);
  const isStillKept = config.inactive_threshold === keptNs;
  return held({ ...config, max_expires, ...(isStillKept && { inactive_threshold }) }, keptNs);
}

/** Whether it refuses pulls as a held one does, although no mark says so. Pure. */
export const hasLostMark = (config: ConsumerConfig): boolean => config.max_expires === heldExpiresNs && !isHeld(config);
