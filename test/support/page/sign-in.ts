import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { userLine } from "../../../src/web/server/access/passwords.ts";
import { waitTimeoutMs } from "../eventually.ts";

const password = "correct horse";

/** The content of a users file. */
export const usersFile = async (...names: readonly string[]): Promise<string> =>
  (await Promise.all(names.map((name) => userLine(name, password)))).join("\n");

/** Opens `url` in a new browser context, and signs in as a user of `usersFile`. */
export async function signIn(
  browser: Browser,
  url: string,
  user: string,
  options?: BrowserContextOptions,
): Promise<Page> {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(waitTimeoutMs);
  await page.goto(url);
  await page.getByLabel("Name").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: /^Sign out/ }).waitFor();
  return page;
}
