import { Flag } from "../../../hints/flag.ts";
import type { RestoreOptions } from "./restore-modes.ts";

const fields = [
  {
    key: "keepOrder",
    flag: Flag.keepOrder,
    label: "Keep the message order",
    effect: "Consumers receive restored messages before newer ones. Some acknowledged messages are redelivered.",
  },
  {
    key: "tail",
    flag: Flag.tail,
    label: "Restore only what consumers still need",
    effect: "Faster for large streams. Older messages stay in the backup. Do not use this for event sourcing.",
  },
] as const;

interface Props {
  readonly applies: Readonly<Record<"keepOrder" | "tail", boolean>>;
  readonly options: RestoreOptions;
  readonly disabled?: boolean;
  readonly onChange: (options: RestoreOptions) => void;
}

export function OptionFields({ applies, options, disabled = false, onChange }: Props) {
  const offered = fields.filter(({ key }) => applies[key]);
  if (offered.length === 0) return null;
  return (
    <fieldset class="choices" disabled={disabled}>
      <legend>Options</legend>
      {offered.map(({ key, flag, label, effect }) => (
        <label key={key}>
          <input
            type="checkbox"
            checked={options[key] === true}
            onChange={({ currentTarget }) => onChange({ ...options, [key]: currentTarget.checked })}
          />
          <span>
            {label} <code>{flag}</code>
          </span>
          <small>{effect}</small>
        </label>
      ))}
    </fieldset>
  );
}
