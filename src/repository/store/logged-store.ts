import { isLoggingRequests, logRequest } from "../../system/request-log.ts";
import { changedStore } from "./guarded-store.ts";
import { putBrief, type Store } from "./store.ts";

/** Wraps a store so that it logs its requests, if somebody listens. One entry covers all pages and tries of a request. */
export function loggedStore(store: Store): Store {
  if (!isLoggingRequests()) return store;
  const { address, listEnds, lookUp } = store;
  const sizeOf = (bytes: Uint8Array): string => `${bytes.length} bytes`;
  return changedStore(store, {
    list: (prefix, ...rest) =>
      logRequest(
        address,
        `list ${prefix}`,
        () => store.list(prefix, ...rest),
        ({ length }) => `${length} found`,
      ),
    get: (name, ...rest) => logRequest(address, `get ${name}`, () => store.get(name, ...rest), sizeOf),
    put: (name, bytes, pace) =>
      logRequest(
        address,
        `put ${name}`,
        () => store.put(name, bytes, pace),
        () => sizeOf(bytes),
      ),
    putBrief: (name, bytes) =>
      logRequest(
        address,
        `put ${name}`,
        () => putBrief(store, name, bytes),
        () => sizeOf(bytes),
      ),
    delete: (name) => logRequest(address, `delete ${name}`, () => store.delete(name)),
    now: () => logRequest(address, "get time", () => store.now()),
    ...(listEnds && {
      listEnds: (...args) => logRequest(address, `list first and last ${args[0]}`, () => listEnds.apply(store, args)),
    }),
    ...(lookUp && { lookUp: (...args) => logRequest(address, `look up ${args[0]}`, () => lookUp.apply(store, args)) }),
  });
}
