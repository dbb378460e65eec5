import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import { nameList, timeText } from "../../text/text.ts";
import { currentServers, type KnownSite, type Question } from "../known-site.ts";

/** A question with the sites that it is about. */
export interface OpenQuestion extends Question {
  /** The site in which the servers in question are backed up. */
  readonly asker: KnownSite;
  /** The site that they claim to be, or may have replaced. */
  readonly other: KnownSite | undefined;
  /** The names of further sites that claim to be `other`. One answer ends all those claims. */
  readonly rivals: readonly string[];
}

/** The questions that wait for a person. With `about`, its own and the claims to it. Pure. */
export function openQuestions(sites: readonly KnownSite[], about?: Pick<KnownSite, "id">): readonly OpenQuestion[] {
  return sites.flatMap((asker) => {
    const { question } = asker;
    if (question === undefined || asker.ended) return [];
    const other = sites.find(({ id, ended }) => id === question.site && !ended);
    const isClaim = question.kind === "claim";
    if (isClaim && other === undefined) return [];
    const isMeant = about === undefined || asker.id === about.id || (isClaim && other?.id === about.id);
    const claimsToo = ({ id, ended, question: theirs }: KnownSite): boolean =>
      isClaim && id !== asker.id && !ended && theirs?.kind === "claim" && theirs.site === question.site;
    return isMeant ? [{ ...question, asker, other, rivals: sites.filter(claimsToo).map(({ name }) => name) }] : [];
  });
}

/** The open claim that a site's servers make to another site. Pure. */
export const claimOf = (sites: readonly KnownSite[], site: KnownSite): OpenQuestion | undefined =>
  openQuestions(sites).find(({ kind, asker }) => kind === "claim" && asker.id === site.id);

/**
 * The open claim that puts a site's own backups in doubt: it is the claimant, or both have been backed up as this site.
 * Pure.
 */
export const doubtAbout = (sites: readonly KnownSite[], site: KnownSite): OpenQuestion | undefined =>
  openQuestions(sites, site).find(
    ({ kind, asker, displacedAt }) => kind === "claim" && (asker.id === site.id || displacedAt !== undefined),
  );

/** A sentence without its full stop. Pure. */
export function questionText({ kind, asker, other, displacedAt, name, rivals }: OpenQuestion): string {
  const servers = serversText(currentServers(asker));
  if (kind === "name") return `an agent's file says "site: ${name}", but ${servers} is site ${asker.name}`;
  if (kind === "new" || other === undefined) {
    const instead = other ? `, and not as ${other.name}` : ", which is new in this repository";
    return `an agent backs up ${servers} as site ${asker.name}${instead}`;
  }
  const holder = serversText(currentServers(other));
  const [first, second] = displacedAt
    ? [
        `has been backed up as ${other.name} since ${timeText(displacedAt)}`,
        `was ${other.name} before that, and is back`,
      ]
    : [`has been ${other.name} so far`, "has come since"];
  return (
    `there are two claims to site ${other.name}. The first, ${holder}, ${first}. ` +
    `The second, ${servers}, ${second}. Its backups are kept apart, as site ${asker.name}` +
    (rivals.length > 0 ? `. Besides those, the servers of ${nameList(rivals)} claim to be ${other.name}` : "")
  );
}

/** The commands that answer it. Pure. */
export function questionHint(question: OpenQuestion): Hint {
  const answers = answersTo(question);
  if (question.rivals.length === 0) return answers;
  return hintWith`${answers}. Either answer ends the other claims too, so read those first: ${suggested`relight site ls`}`;
}

function answersTo({ kind, asker, other, displacedAt, name = "" }: OpenQuestion): Hint {
  const keep = suggested`relight site keep ${kind === "claim" ? other?.name : asker.name}`;
  if (kind === "name") {
    return hintWith`Write "site: ${asker.name}" into that file, or correct its address, and restart the agent. If ${name} no longer needs that agent, stop it and run: ${keep}`;
  }
  if (other === undefined) {
    return hintWith`If it is a site of its own: ${keep}. If it has replaced another one, give that site's name to relight site move, with ${Flag.toOtherSite} ${asker.name}.`;
  }
  const move = suggested`relight site move ${other.name} --to ${asker.name}`;
  const effect = displacedAt ? " (this sets the first's snapshots aside)" : "";
  if (kind === "claim" && serversText(currentServers(asker)) === serversText(currentServers(other)) && !displacedAt)
    return hintWith`Both have one name and one address. Only if they are two installations, and the first is ${other.name}: ${keep}. If the servers were just restarted, or the second is ${other.name}: ${move}`;
  return kind === "claim"
    ? hintWith`If the first is ${other.name}: ${keep}. If the second is${effect}: ${move}`
    : hintWith`If it is a site of its own: ${keep}. Only if it has replaced ${other.name}: ${move}`;
}

/** `what` cannot be done before the answer: "an undo". Pure. */
export const undecided = (question: OpenQuestion, what?: string): RelightError =>
  new RelightError("SITE_UNDECIDED", `${what ? `${what} needs a decision, because ` : ""}${questionText(question)}`, {
    context: { site: question.other?.name, claimant: question.asker.name },
    hint: questionHint(question),
  });
