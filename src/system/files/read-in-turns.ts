import { type FileHandle, open } from "node:fs/promises";
import { fileSystemFailure } from "./file-system-error.ts";
import { fileSystemError } from "./staged-directory.ts";

export interface ReadInTurns {
  /** Size of a piece in bytes. */
  readonly pieceBytes: number;
  /** How many pieces stay valid: a piece is overwritten after this many further ones were read. */
  readonly pieces: number;
}

/** Reads a file in pieces and reuses their memory, so that nothing needs garbage collection. Throws FILE_SYSTEM. */
export async function* readInTurns(path: string, { pieceBytes, pieces }: ReadInTurns): AsyncGenerator<Uint8Array> {
  const turns = new Map<number, Uint8Array>();
  await using file = await opened(path);
  for (let position = 0, turn = 0; ; turn = (turn + 1) % pieces) {
    const piece = turns.get(turn) ?? new Uint8Array(pieceBytes);
    turns.set(turn, piece);
    const bytesRead = await filled(file, path, piece, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield piece.subarray(0, bytesRead);
  }
}

/**
 * Reads the next piece of a file while the caller works on the current one. A piece is valid until the next one is
 * requested. Throws FILE_SYSTEM.
 */
export async function* readFileAhead(path: string, pieceBytes: number): AsyncGenerator<Uint8Array> {
  let piece = new Uint8Array(pieceBytes);
  let spare = new Uint8Array(pieceBytes);
  const file = await opened(path);
  let reading = filled(file, path, piece, 0);
  try {
    for (let position = 0; ;) {
      const bytesRead = await reading;
      if (bytesRead === 0) return;
      position += bytesRead;
      reading = filled(file, path, spare, position);
      // Prevents an unhandled rejection: the error is thrown when this piece is awaited.
      reading.catch(() => {});
      yield piece.subarray(0, bytesRead);
      [piece, spare] = [spare, piece];
    }
  } finally {
    await reading.catch(() => {});
    await file.close();
  }
}

function opened(path: string): Promise<FileHandle> {
  return open(path, "r").catch(fileSystemFailure(`cannot read ${path}`));
}

async function filled(file: FileHandle, path: string, piece: Uint8Array, position: number): Promise<number> {
  try {
    return (await file.read(piece, 0, piece.length, position)).bytesRead;
  } catch (error) {
    throw fileSystemError(`cannot read ${path}`, error);
  }
}
