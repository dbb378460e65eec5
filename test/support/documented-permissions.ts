import assert from "node:assert/strict";
import type { UserConfig } from "../../src/drill/servers/server-config.ts";
import { readProjectFile } from "./project-file.ts";

/** A row of the design page on permissions: a command, and the subjects that each of its users may publish to. */
export interface DocumentedPermission {
  readonly command: string;
  readonly subjects: readonly (readonly string[])[];
}

/** The rows about commands with this number of users. */
export function documentedPermissions(users: number): readonly DocumentedPermission[] {
  const lines = readProjectFile("docs/design/permissions.md").split("\n");
  return lines.flatMap((line) => {
    const [, command = "", rest = ""] = /^\| `([a-z][^`]+)` \| (.*) \|$/.exec(line) ?? [];
    const subjects = rest.split(" | ").map((cell) => [...cell.matchAll(/`(\$[^`]+)`/g)].map(([, one = ""]) => one));
    return command !== "" && subjects.length === users ? [{ command, subjects }] : [];
  });
}

/** The subjects of a user in the examples of docs/permissions.md. */
export function exampleUser(user: string): Readonly<Record<"publish" | "subscribe", readonly string[]>> {
  const example = readProjectFile("docs/permissions.md")
    .split("```")
    .find((block) => block.includes(`user: ${user},`));
  const listed = (key: string): readonly string[] => {
    const [, list] = new RegExp(`${key}: \\[([^\\]]+)`).exec(example ?? "") ?? [];
    assert.ok(list, `the example of ${user} has no ${key}`);
    return [...list.matchAll(/"([^"]+)"/g)].map(([, subject = ""]) => subject);
  };
  return { publish: listed("publish"), subscribe: listed("subscribe") };
}

/** The prefix of the inboxes that restricted users may listen to. */
export const inbox = "_INBOX_bak";

/** A user with the password x and no other permissions. */
export function restricted(user: string, publish: readonly string[], listensOn = inbox): UserConfig {
  // An empty list would allow everything.
  const allow = publish.length > 0 ? publish : ["nothing"];
  return { user, password: "x", permissions: { publish: { allow }, subscribe: { allow: [`${listensOn}.>`] } } };
}
