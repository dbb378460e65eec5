/** Returns an address that may be shown: everything before the last @ is hidden, even if the address is malformed. */
export function redactUrl(text: string): string {
  return text.replace(/^([a-z][a-z0-9+.-]*:\/\/)?.*@/is, "$1***@");
}

/** Whether a URL has a user or a password. A password may hold a slash, and a path may hold an @. */
export const hasUserInfo = (text: string): boolean => /:\/\/[^/]*(?::.*)?@/s.test(text);
