import { useMemo, useState } from "preact/hooks";
import { formatBytes, groupDigits } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import type { MessageDocument } from "../../server/api.ts";
import { apiUrl } from "../server.ts";
import { formatJson, hexDump, visiblePayload } from "./payload-format.ts";

type Format = "JSON" | "Text" | "Hex";

const previewLength = 200;

/** The payload of an object's message is its metadata, while `bytes` is the size of the object. */
export const isObject = ({ subject, name }: MessageDocument): boolean => name !== null && subject.startsWith("$O.");

export const isPreviewCut = ({ text }: MessageDocument): boolean => text !== null && text.length > previewLength;

/** The start of a payload, for one line. */
export function previewText(message: MessageDocument): string {
  if (message.text === null) return "binary";
  const start = visibleText(
    message.text
      .slice(0, previewLength)
      .toWellFormed()
      .replace(/[\t\r\n]+/g, " "),
  );
  return isPreviewCut(message) ? `${start}…` : start;
}

export function DownloadLink({ path, id }: { readonly path: string; readonly id: string }) {
  return (
    <a href={apiUrl(`${path}/download?${new URLSearchParams({ id })}`)} download>
      Download
    </a>
  );
}

/** A payload as formatted JSON, text or a hex dump. `path`: of the stream on the server. */
export function PayloadView({ path, message }: { readonly path: string; readonly message: MessageDocument }) {
  const { id, text, base64, cutAt, bytes } = message;
  const json = useMemo(() => (text !== null && cutAt === null ? formatJson(text) : undefined), [text, cutAt]);
  const formats: Format[] = ["Hex"];
  if (text !== null) formats.unshift("Text");
  if (json !== undefined) formats.unshift("JSON");
  const [chosen, setChosen] = useState<Format>();
  const format = formats.find((candidate) => candidate === chosen) ?? formats[0];
  const content = useMemo(() => {
    if (format !== "Hex") return visiblePayload((format === "JSON" ? json : text) ?? "");
    return hexDump(text === null ? Uint8Array.fromBase64(base64 ?? "") : new TextEncoder().encode(text));
  }, [format, json, text, base64]);
  const subject = isObject(message) ? "the object's metadata" : `${groupDigits(bytes)} bytes`;
  return (
    <>
      <div class="payload-bar">
        {text !== "" &&
          formats.map((option) => (
            <button key={option} type="button" aria-pressed={option === format} onClick={() => setChosen(option)}>
              {option}
            </button>
          ))}
        <DownloadLink path={path} id={id} />
        {isObject(message) && <span class="soft">The metadata is shown. The object has {formatBytes(bytes)}.</span>}
      </div>
      {cutAt !== null && (
        <p class="note late">
          Truncated: showing the first {groupDigits(cutAt)} bytes of {subject}. Download the message to get all of it.
        </p>
      )}
      {text === "" ? (
        <p class="soft">The payload is empty.</p>
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it
        <pre class={format === "Hex" ? "hex" : undefined} tabIndex={0}>
          {content}
        </pre>
      )}
    </>
  );
}
