export type { CurrentStream } from "../loss/stream-change.ts";
