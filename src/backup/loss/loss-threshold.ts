const minShare = 0.1;
const minMessages = 1_000;

/** Whether losing `lost` of a stream's `total` messages raises an alarm. Applications delete smaller numbers routinely. */
export const isLargeLoss = (lost: number, total: number): boolean =>
  lost > 0 && lost >= Math.min(minMessages, minShare * total);
