/** "a server with the tags ssd", from the `need` of {@link candidates}. */
export const serverRequirement = (need: string | undefined): string =>
  need === undefined || need === anyServer ? "another server" : `a server ${need}`;
