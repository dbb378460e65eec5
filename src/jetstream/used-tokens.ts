const tokens = new Set<string>();

/** Call it with each token that logs in. */
export const noteToken = (token: string): void => void tokens.add(token);

/** A user's name as it may be shown. For a token, servers up to 2.11.1 tell the token itself, and later ones a placeholder. */
export const userName = (told: string | undefined): string | undefined =>
  !told || tokens.has(told) || told === "[REDACTED]" ? undefined : told;
