import { findServer } from "../../src/drill/servers/find-server.ts";
import { isRelightError } from "../../src/errors.ts";

/**
 * Finds or downloads a server of each version before the tests, so that this does not count against a test's time
 * limit. Reports each one. Returns an explanation for every version that is not available.
 */
export async function prepareServers(
  versions: readonly string[],
  tell: (text: string) => void,
): Promise<readonly string[]> {
  const outcomes = await Promise.all(
    versions.map(async (wanted) => {
      try {
        const onStep = (text: string): void => tell(`${text} ...`);
        const { version, from, path } = await findServer({ version: wanted, onStep });
        tell(`nats-server ${version}: ${path} (${from})`);
        return undefined;
      } catch (error) {
        if (!isRelightError(error)) throw error;
        return `${error.message}\n${error.hint}`;
      }
    }),
  );
  return outcomes.filter((outcome) => outcome !== undefined);
}
