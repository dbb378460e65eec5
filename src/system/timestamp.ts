import { type Context, clockOf } from "./context.ts";

/** The time now, for records and events; RFC 3339. */
export const timestamp = (context: Context): string => new Date(clockOf(context).now()).toISOString();
