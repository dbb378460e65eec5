export * from "../reader/read-messages.ts";
