import type { Session } from "../../jetstream/session.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import type { Clock } from "../../system/clock.ts";

/** Reading many messages at once costs far less than reading each as it comes. */
export const gatherMs = 20;
/** More than this in one read means that more is waiting, which a pause would hold up. */
export const fewBytes = 8 * 1024;

interface Shared {
  readonly wire: Promise<Wire>;
  users: number;
  isClosed: boolean;
  /** What has arrived in this turn of the event loop. */
  bytes: number;
}

const open = new WeakMap<Session, Shared>();

/**
 * One connection for many tails of a session. It is closed with its last user. A tail cannot pause it, because the
 * messages of all would pile up until the server drops it as too slow. Throws what `dedicate` throws.
 */
export async function shareWire(session: Session, clock: Clock): Promise<Wire> {
  const known = open.get(session);
  const shared = known && !known.isClosed ? known : { wire: session.dedicate(), users: 0, isClosed: false, bytes: 0 };
  const end = (): void => {
    shared.isClosed = true;
  };
  if (shared !== known) shared.wire.then((wire) => wire.closed()).then(end, end);
  open.set(session, shared);
  shared.users++;
  const wire = await shared.wire;
  const gather = (): void => {
    if (shared.bytes < fewBytes) wire.pauseUntil?.(clock.sleep(gatherMs));
    shared.bytes = 0;
  };
  const subscribe: Wire["subscribe"] = (subject, { callback, bulk }) =>
    wire.subscribe(subject, {
      callback,
      bulk: (bytes, sid) => {
        if (shared.bytes === 0) queueMicrotask(gather);
        shared.bytes += bytes.length;
        return bulk?.(bytes, sid) ?? 0;
      },
    });
  const close = async (): Promise<void> => {
    if (--shared.users > 0) return;
    end();
    await wire.close();
  };
  const own: Readonly<Record<PropertyKey, unknown>> = { subscribe, close, pauseUntil: undefined };
  return new Proxy(wire, {
    get: (target, key) => {
      const value: unknown = Object.hasOwn(own, key) ? own[key] : Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
