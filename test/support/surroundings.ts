/** What a process gets from the one that starts it, apart from arguments. */
export interface Surroundings {
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;
}

/** A copy of what this process has now. */
export const surroundings = (): Surroundings => ({ directory: process.cwd(), env: { ...process.env } });

/** Gives this process exactly this working directory and environment. */
export function setSurroundings({ directory, env }: Surroundings): void {
  process.chdir(directory);
  for (const name of Object.keys(process.env)) if (env[name] === undefined) delete process.env[name];
  for (const [name, value] of Object.entries(env)) if (value !== undefined) process.env[name] = value;
}
