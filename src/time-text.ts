/** "2026-12-18 03:10:00 UTC", of an RFC 3339 time in UTC. */
export const timeText = (time: string): string => `${time.slice(0, 19).replace("T", " ")} UTC`;
