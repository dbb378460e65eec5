import { hiddenCharacters } from "../text/visible-text.ts";
import { holdsSecret } from "../text/without-secrets.ts";
import { quotedOnWindows, usersShell } from "./windows-shells.ts";

/**
 * What is put into a command. A list gives several words. `undefined`, null and an empty list give none, and take the
 * flag before them along. `typed` holds words as a person types them, with their flags, of which
 * `--yes` is dropped.
 */
export type CommandValue =
  string | number | undefined | null | readonly string[] | { readonly typed: readonly string[] };

/** Flags whose values must not be printed. */
const secret = /^--(?:system-)?(?:password|token|seed|jwt)$/;

/**
 * Whether the value of a flag may be repeated. Any argument of a shell command may be a token. So a command for
 * credentials is repeated only if it is a program with paths, and one for a password if it has plain words only.
 */
export function isRepeatable(flag: string, value: string): boolean {
  if (secret.test(flag) || holdsSecret(value)) return false;
  if (flag === "--credentials-command") return /^[\w./~-]+(?: +(?:"?[.~]{0,2}\/[\w./${}"-]*|"?\$1"?|#))*$/.test(value);
  return !flag.endsWith("password-command") || !/\b(?:echo|printf)\b|<<|[=:]|\s-/.test(value);
}

const takesUrl = /^(?:-s|--server|--[a-z0-9-]+-endpoint)=?$/;

/**
 * Builds a command, or some flags of one, that works when it is pasted into the user's shell, whatever the names hold:
 *
 *     shellCommand`relight stream backup ${stream} ./${stream}-before --context ${context}`
 *
 * The template's own text stays as it is, so it may hold a placeholder such as `<dir>`. Arguments come before flags.
 * Add nothing to the result, because an argument that begins with a dash moves to its end, behind `--`.
 * Passwords, seeds and commands that may hold one are replaced by dots, also passwords in URLs.
 */
export const shellCommand = (template: TemplateStringsArray, ...values: readonly CommandValue[]): string =>
  commandText(suggested(template, ...values));

/** A command as data. Each word is quoted already, and holds no secret. */
export interface SuggestedCommand {
  /** "relight", the command's name, its arguments and its flags. */
  readonly words: readonly string[];
  /** The arguments that have to stand behind `--`. */
  readonly behind: readonly string[];
  /** The account of the streams that it acts on, if that is known. It decides which connection the command gets. */
  readonly account?: string | undefined;
  /** It is about a safety snapshot. After a restore across sites, that is in the target site. */
  readonly isInTarget?: true | undefined;
}

export const inTarget = (command: SuggestedCommand): SuggestedCommand => ({ ...command, isInTarget: true });

export const commandText = ({ words, behind }: SuggestedCommand): string =>
  (behind.length > 0 ? [...words, "--", ...behind] : words).join(" ");

/** Builds the same command as {@link shellCommand}, as data for a hint. */
export function suggested(template: TemplateStringsArray, ...values: readonly CommandValue[]): SuggestedCommand {
  const words = splitTemplate(template, values);
  const first = words.findIndex((word) => "typed" in word || isFlag(word));
  const [head, tail] = first < 0 ? [words, []] : [words.slice(0, first), words.slice(first)];
  const flags = tail.flatMap((word, at) => flagWords(word, tail[at - 1], tail[at + 1]));
  const isDashed = (word: Word): boolean => "values" in word && word.values.some(hasDash);
  const cut = head.some(isDashed) ? head.findIndex(isDashed) : head.length;
  return { words: [...head.slice(0, cut).flatMap(shown), ...flags], behind: head.slice(cut).flatMap(shown) };
}

/** Adds flags as a person types them. */
export const withFlags = (command: SuggestedCommand, typed: readonly string[]): SuggestedCommand => ({
  ...command,
  words: [...command.words, ...shown({ typed })],
});

type Word = { readonly own: string } | { readonly values: readonly string[] } | { readonly typed: readonly string[] };

const hasDash = (text: string): boolean => text.startsWith("-");
const isFlag = (word: Word | undefined): word is { own: string } => !!word && "own" in word && hasDash(word.own);

/** Splits at the template's own spaces. Text that touches a value becomes one word with it. */
function splitTemplate(template: readonly string[], values: readonly CommandValue[]): readonly Word[] {
  const slot = "\0";
  const left = [...values];
  const texts = template.join(slot).split(" ").filter(Boolean);
  return texts.map((text): Word => {
    if (!text.includes(slot)) return { own: text };
    if (text !== slot) return { values: [text.replaceAll(slot, () => String(left.shift()))] };
    const value = left.shift() ?? [];
    if (typeof value !== "object") return { values: [String(value)] };
    return "typed" in value ? value : { values: value };
  });
}

function flagWords(word: Word, before: Word | undefined, after: Word | undefined): readonly string[] {
  // A flag is written together with its values.
  if (isFlag(word) && after && "values" in after) return [];
  if (!isFlag(before) || !("values" in word)) return shown(word);
  const { own: flag } = before;
  // Without "=", a value with a dash would be read as the next flag.
  if (flag.startsWith("--") && word.values.some(hasDash))
    return shown({ typed: word.values.map((value) => `${flag}=${value}`) });
  return word.values.length === 0 ? [] : shown({ typed: [flag, ...word.values] });
}

/** Whoever pastes a command must see its plan and its warnings first, so `--yes` is never repeated. */
function withoutConsent(typed: readonly string[]): readonly string[] {
  const flagsEnd = typed.includes("--") ? typed.indexOf("--") : typed.length;
  return typed.filter((word, at) => at > flagsEnd || (word !== "--yes" && word !== "-y"));
}

function shown(word: Word): readonly string[] {
  if ("own" in word) return [word.own];
  const texts = "typed" in word ? withoutConsent(word.typed) : word.values;
  return texts.map((text, at) => {
    const [front = ""] = /^--[a-z-]+=(?=.)/s.exec(text) ?? [];
    if (!isRepeatable("typed" in word ? (texts[at - 1] ?? "") : "", text)) return "...";
    if (front && "typed" in word && !isRepeatable(front.slice(0, -1), text.slice(front.length))) return `${front}...`;
    return front + quoted(withoutUserInfo(text.slice(front.length), takesUrl.test(front || (texts[at - 1] ?? ""))));
  });
}

/** A server may be written without a scheme, and a password may hold an @. */
const withoutUserInfo = (text: string, isUrl: boolean): string =>
  isUrl ? text.replace(/(^|,)(\s*[a-z]+:\/\/)?[^,]*@/gi, "$1$2...@") : text.replace(/(:\/\/)[^/]*@/g, "$1...@");

function quoted(text: string): string {
  const shell = usersShell();
  if (shell !== "posix") return quotedOnWindows(text, shell);
  // zsh expands a word that begins with "=".
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (text.search(hiddenCharacters) < 0) return `'${text.replaceAll("'", "'\\''")}'`;
  // Not $'...', which dash and fish do not know. Old versions of bash expand "!" even here.
  // No argument can hold NUL, and without it the name would be another stream's. Relight reads its code.
  const format = text
    .replaceAll("\0", "\\x00")
    .replace(/^-|[%\\'"!]/g, octal)
    .replace(hiddenCharacters, octal);
  return `"$(printf '${format}')"`;
}

function octal(character: string): string {
  return [...new TextEncoder().encode(character)].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
