import { nameless, type Probe } from "../state/cluster-state.ts";
import type { ObservedStream } from "../state/observed-stream.ts";

/** A stream as a suggested command names it: with its account, unless that is the one of the ordinary user. Pure. */
export const nameForCommand = ({ account, name }: ObservedStream, { sight }: Probe): string =>
  account === sight.account || account === nameless ? name : `${account}/${name}`;
