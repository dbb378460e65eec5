/** "sequence 7", or "sequences 7 to 9". */
export const sequenceRangeText = (
  first: number,
  last: number,
  format: (sequence: number) => string = String,
): string => (first === last ? `sequence ${format(first)}` : `sequences ${format(first)} to ${format(last)}`);
