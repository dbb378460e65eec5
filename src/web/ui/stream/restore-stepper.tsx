const steps = ["Point in time", "Mode", "Plan", "Progress", "Result"] as const;

export type RestoreStep = (typeof steps)[number];

export function RestoreStepper({ current }: { readonly current: RestoreStep }) {
  return (
    <ol class="stepper" aria-label="Restore steps">
      {steps.map((step) => (
        <li key={step} aria-current={step === current ? "step" : undefined}>
          <span>{step}</span>
        </li>
      ))}
    </ol>
  );
}
