import { userInfo } from "node:os";

/** The name of the operating system's user, or its UID: a container may run with one that has no name. */
export function hostUser(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.());
  }
}
