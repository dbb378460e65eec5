import type { NewSite } from "../../backup/site/first-backup.ts";
import { newSiteHint, newSiteText, partedText } from "../../backup/site/first-backup.ts";
import type { Parted } from "../../backup/site/part-sites.ts";
import type { Route } from "../../restore/choose/choose-sites.ts";
import type { RouteJson } from "../../results/summary-json.ts";
import { shortNameList } from "../../text/text.ts";
import { printMessage, printText } from "./print-text.ts";
import { suggest, suggestSite } from "./suggest.ts";

export function printNewSite(news: NewSite | undefined): void {
  if (!news) return;
  const hint = newSiteHint(news);
  printMessage(`${newSiteText(news)}.\n${hint ? `${suggest(hint)}\n` : ""}`);
}

export function printParted(parted: Parted | undefined): void {
  if (parted?.snapshots) printMessage(`${partedText(parted)}.\n`);
}

export function printRoute({ from, to, servers, isAcross, others }: Route): void {
  printMessage(`From site ${from} to ${isAcross ? `site ${to}` : "the same site"}: ${servers}.\n`);
  if (others.length > 0) printMessage(`The backups of ${shortNameList(others)} are used only with --site.\n`);
}

/** Begins the part of one site in the output of a command that covers several. */
export function printSiteHeading(name: string, index: number): void {
  suggestSite(name);
  printText(`${index > 0 ? "\n" : ""}Site ${name}\n`);
}

export const routeJson = (route: Route | undefined): RouteJson => ({
  sites: route && { from: route.from, to: route.to },
});
