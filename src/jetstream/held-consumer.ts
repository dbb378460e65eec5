import type { ConsumerConfig } from "./api-types.ts";

/**
 * A swap holds a pull consumer before it deletes it: the server then refuses new pulls. A pull that waits at the deletion
 * gets "consumer deleted", which ends a nats.go worker for good. The description keeps the real setting, for whoever comes
 * after a kill.
 */
const mark = /^held by a swap of relight; max_expires was (\d+)(?:; (.*))?$/s;
/** The least that servers accept. */
const heldExpiresNs = 1_000_000;

export const isHeld = ({ description }: ConsumerConfig): boolean => mark.test(String(description ?? ""));

/** Pure. */
export function held(config: ConsumerConfig): ConsumerConfig {
  const { max_expires = 0, description } = withoutHold(config);
  const own = description ? `; ${description}` : "";
  return {
    ...config,
    max_expires: heldExpiresNs,
    description: `held by a swap of relight; max_expires was ${max_expires}${own}`,
  };
}

/** The consumer's own configuration. Pure. */
export function withoutHold(config: ConsumerConfig): ConsumerConfig {
  const [, expires, description] = mark.exec(String(config.description ?? "")) ?? [];
  if (expires === undefined) return config;
  const { max_expires: _held, description: _mark, ...rest } = config;
  return { ...rest, ...(expires !== "0" && { max_expires: Number(expires) }), ...(description && { description }) };
}
