/** Something that the user should know, though the operation goes on. */
export interface Notice {
  readonly text: string;
  readonly hint?: string | undefined;
}

export type Notify = (notice: Notice) => void;
