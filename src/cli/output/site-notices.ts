import type { NewSite } from "../../backup/site/first-backup.ts";
import { newSiteHint, newSiteText } from "../../backup/site/first-backup.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { type OpenQuestion, questionHint, questionText } from "../../repository/sites/site-questions.ts";
import type { Route } from "../../restore/choose/choose-sites.ts";
import type { QuestionsJson, RouteJson } from "../../results/summary-json.ts";
import { shortNameList } from "../../text/text.ts";
import { printMessage, printText, printWarning } from "./print-text.ts";
import { suggest, suggestSite } from "./suggest.ts";

/** What a backup says about its site. */
export interface SiteNotices {
  readonly news: NewSite | undefined;
  readonly questions: readonly OpenQuestion[];
  /** One of the questions leaves open whose site the backup belongs to. */
  readonly isInDoubt: boolean;
  /** Set if the site has gone over to these servers. */
  readonly moved: string | undefined;
}

export function printSiteNotices({ news, questions, moved }: SiteNotices): void {
  if (moved) printMessage(`${moved}.\n`);
  printQuestions(questions);
  if (!news || questions.length > 0) return;
  const hint = newSiteHint(news);
  printMessage(`${newSiteText(news)}.\n${hint ? `${suggest(hint)}\n` : ""}`);
}

export function printQuestions(questions: readonly OpenQuestion[]): void {
  for (const question of questions) {
    printWarning(`${questionText(question)}.\n  ${suggest(questionHint(question))}\n`);
  }
}

/** For a command that reads a site's backups while other servers claim that site. */
export function printClaims(questions: readonly OpenQuestion[]): void {
  for (const { asker, other } of questions.filter(({ kind }) => kind === "claim")) {
    const hint = hintWith`Backups of the second set are stored as site ${asker.name}. To list the sites, run: ${suggested`relight site ls`}`;
    printWarning(`two sets of servers claim to be site ${other?.name}. ${suggest(hint)}\n`);
  }
}

export const questionsJson = (questions: readonly OpenQuestion[]): QuestionsJson => ({
  site_questions:
    questions.length === 0
      ? undefined
      : questions.map((question) => ({
          kind: question.kind,
          site: question.asker.name,
          other_site: question.other?.name,
          text: questionText(question),
          hint: suggest(questionHint(question)),
        })),
});

export function printRoute({ from, to, servers, isAcross, isOnlySite, others, newerSites }: Route): void {
  if (isOnlySite) printMessage(`Connected to ${servers}.\n`);
  else
    printMessage(
      `Connected to ${servers} (site ${isAcross ? to : from}). Using the backups of ${isAcross ? `site ${from}` : "this site"}.\n`,
    );
  // Newer ones get a warning of their own.
  const older = others.filter((name) => !newerSites.some(({ site }) => site === name));
  if (older.length > 0) printMessage(`To use the backups of ${shortNameList(older)} instead, pass ${Flag.site}.\n`);
}

/** Begins the part of one site in the output of a command that covers several. */
export function printSiteHeading(name: string, index: number): void {
  suggestSite(name);
  printText(`${index > 0 ? "\n" : ""}Site ${name}\n`);
}

export const routeJson = (route: Route | undefined): RouteJson => ({
  sites: route && { from: route.from, to: route.to },
  newer_sites: route?.newerSites.length
    ? route.newerSites.map(({ site, lastBackup }) => ({ site, last_backup: lastBackup }))
    : undefined,
});
