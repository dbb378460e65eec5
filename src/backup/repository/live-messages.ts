export * from "../reader/live-messages.ts";
