import { homeDirectory } from "../../system/home-directory.ts";

/** What a command has taken from the configuration file. */
export interface UsedSettings {
  readonly repository?: string | undefined;
  /** A label for each account, such as "context prod". */
  readonly connections: readonly string[];
}

const maxWidth = 80;

/** Names the file and, as far as they fit the line, the repository and the connection. Pure. */
export function settingsLine(
  file: string,
  { repository, connections }: UsedSettings,
  home: string | undefined = homeDirectory(),
): string {
  const shorten = (path: string): string =>
    home && path.startsWith(`${home}/`) ? `~${path.slice(home.length)}` : path;
  const connection = connections.length > 1 ? `${connections.length} accounts` : connections[0];
  const details = [repository, connection].flatMap((detail) => (detail ? shorten(detail) : []));
  const start = `Using ${shorten(file)}`;
  const lines = [details, ...details.map((detail) => [detail])].map((shown) => `${start} (${shown.join(", ")})`);
  return lines.find((line) => line.length <= maxWidth) ?? start;
}
