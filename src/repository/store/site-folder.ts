/** The notes that say which sites a repository has. */
export const siteListPrefix = "site-list/";

/** Where the objects of a site lie. The first site has the top, as in releases that knew no sites. */
export const siteFolder = (number: number): string => (number === 1 ? "" : `site-${number}/`);

/** The name that an object has for its own site. */
export const withinSite = (name: string): string => name.replace(/^site-\d+\//, "");

/** Whether an object belongs to the whole repository. */
export const isOfAllSites = (name: string): boolean => /^(?:config$|keys\/|key-info\/|site-list\/)/.test(name);
