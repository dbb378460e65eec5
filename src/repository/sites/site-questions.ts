import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import { capitalized, countText, nameList, timeText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import { currentServers, type KnownSite, type Question } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { latestEntries, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { observedAt, wasMissing } from "../snapshots/snapshot.ts";

/** A question with the sites that it is about. */
export interface OpenQuestion extends Question {
  /** The site in which the servers in question are backed up. */
  readonly asker: KnownSite;
  /** The site that they claim to be, or may have replaced. */
  readonly other: KnownSite | undefined;
  /** The names of further sites that claim to be `other`. One answer ends all those claims. */
  readonly rivals: readonly string[];
  /** What the last backups of each set of servers have, by site id: see {@link withContents}. */
  readonly contents?: Readonly<Record<string, string>> | undefined;
}

/** Whether names and addresses cannot tell the two sets of servers of a claim apart. Pure. */
const lookAlike = ({ kind, asker, other }: OpenQuestion): boolean =>
  kind === "claim" && other !== undefined && serversText(currentServers(asker)) === serversText(currentServers(other));

/** Adds what servers that look alike hold, so that a person can tell them apart. Throws the store's errors. */
export async function withContents(
  repository: Repository,
  questions: readonly OpenQuestion[],
): Promise<readonly OpenQuestion[]> {
  const contentsOf = async (site: KnownSite): Promise<readonly (readonly [string, string])[]> => {
    const entries = await latestEntries(repository.ofSite(site)).catch(unlessUnreadable);
    if (!entries?.size) return [];
    const present = [...entries.values()].filter((entry) => !wasMissing(entry));
    const messages = present.reduce((sum, entry) => sum + entry.messages, 0);
    const lastBackup = timeText(newestTime([...entries.values()].map(observedAt)));
    return [[site.id, `${countText(messages, "message")} in ${countText(present.length, "stream")} at ${lastBackup}`]];
  };
  return await Array.fromAsync(questions, async (question) => {
    if (!question.other || !lookAlike(question)) return question;
    const contents = await Promise.all([question.asker, question.other].map(contentsOf));
    return { ...question, contents: Object.fromEntries(contents.flat()) };
  });
}

/** "first seen 2026-12-18 09:00:00 UTC, with 5 messages in 1 stream at 2026-12-18 10:00:00 UTC". */
function runText({ id, stays }: KnownSite, { asker, displacedAt, contents, since }: OpenQuestion): string {
  const running = `${displacedAt && id === asker.id ? "back since" : "first seen"} ${timeText(stays.at(-1)?.since ?? since)}`;
  return contents?.[id] ? `${running}, with ${contents[id]}` : running;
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
export const findSiteClaim = (sites: readonly KnownSite[], site: KnownSite): OpenQuestion | undefined =>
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
export function questionText(question: OpenQuestion): string {
  const { kind, asker, other, displacedAt, name, rivals } = question;
  const servers = serversText(currentServers(asker));
  if (kind === "name")
    return `an agent is configured with "site: ${name}", but ${servers} belongs to site ${asker.name}`;
  if (kind === "new" || other === undefined) {
    const instead = other ? ` instead of ${other.name}` : ", which is new to this repository";
    return `an agent is backing up ${servers} as site ${asker.name}${instead}`;
  }
  const [holder, claimant, remark] = lookAlike(question)
    ? [runText(other, question), runText(asker, question), ` Both appear as ${servers}.`]
    : [serversText(currentServers(other)), servers, ""];
  const [first, second] = displacedAt
    ? [
        `has been backed up as ${other.name} since ${timeText(displacedAt)}`,
        `used to be ${other.name} and is back online`,
      ]
    : [`has been backed up as ${other.name} so far`, "is new"];
  return (
    `two sets of servers claim to be site ${other.name}.${remark} The first set (${holder}) ${first}. ` +
    `The second set (${claimant}) ${second}. Its backups are stored separately as site ${asker.name}` +
    (rivals.length > 0 ? `. The servers of ${nameList(rivals)} also claim to be ${other.name}` : "")
  );
}

/** The commands that answer it. Pure. */
export function questionHint(question: OpenQuestion): Hint {
  // A dry run stores no site for the claimant, so neither answer would find the conflict.
  if (question.kind === "claim" && question.asker.version === 0)
    return hintWith`The conflict is not recorded yet. Back up these servers, and follow the printed steps: ${suggested`relight backup`}`;
  const answers = answersTo(question);
  if (question.rivals.length === 0) return answers;
  return hintWith`${answers}. Either command also resolves the other conflicts for this site, so review them first: ${suggested`relight site ls`}`;
}

function answersTo(question: OpenQuestion): Hint {
  const { kind, asker, other, displacedAt, name = "" } = question;
  const keep = suggested`relight site keep ${kind === "claim" ? other?.name : asker.name}`;
  if (kind === "name") {
    return hintWith`Set "site: ${asker.name}" or correct the server URL in the agent's configuration file, then restart the agent. If ${name} no longer needs the agent, stop the agent and run: ${keep}`;
  }
  if (other === undefined) {
    return hintWith`If ${asker.name} is a separate site, run: ${keep}. If it replaces an existing site, run relight site move with the old site's name and ${Flag.toOtherSite} ${asker.name}.`;
  }
  const move = suggested`relight site move ${other.name} --to ${asker.name}`;
  const effect = displacedAt ? " (the first set's snapshots will be set aside)" : "";
  if (lookAlike(question) && !displacedAt)
    return hintWith`Both sets of servers have the same name and address. If the servers were just restarted, or the second set is ${other.name}, run: ${move}. Only if they are separate installations and the first set is ${other.name}, run: ${keep}`;
  return kind === "claim"
    ? hintWith`To keep the first set of servers as ${other.name}, run: ${keep}. To switch to the second set${effect}, run: ${move}`
    : hintWith`If ${asker.name} is a separate site, run: ${keep}. Only if it replaces ${other.name}, run: ${move}`;
}

/** `what` cannot be done before the answer: "an undo". Pure. */
export const undecided = (question: OpenQuestion, what?: string): RelightError =>
  new RelightError(
    "SITE_UNDECIDED",
    what ? `${what} is blocked by a site conflict. ${capitalized(questionText(question))}` : questionText(question),
    {
      context: { site: question.other?.name, claimant: question.asker.name },
      hint: questionHint(question),
    },
  );
