/** "sequence 7", or "sequences 7 to 9". */
export const sequenceRangeText = (first: number, last: number): string =>
  first === last ? `sequence ${first}` : `sequences ${first} to ${last}`;
