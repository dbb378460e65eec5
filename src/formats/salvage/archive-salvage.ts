import { RelightError } from "../../errors.ts";
import { formatOfMagic } from "../archive/format-of-magic.ts";
import { Kernels } from "../kernels/kernels.ts";
import { natsarcMagic } from "../natsarc/entry-head.ts";
import type { Parsing } from "../window.ts";
import { FrameSalvage } from "./frame-salvage.ts";
import { RepairedArchive, SalvageInput } from "./salvage-input.ts";
import type { SalvageKnowledge, SalvageReport } from "./salvage-report.ts";
import { salvageV1 } from "./salvage-v1.ts";
import { salvageV2 } from "./salvage-v2.ts";

/**
 * Reads a damaged archive of either format to its end, and writes an intact one with everything that can be read.
 * `write` receives it in pieces, each valid only during the call. Memory is one block of the archive.
 *
 * The result passes every check, and has nothing whose own checksum is wrong. {@link end} reports what is missing.
 * docs/design/salvage.md has the rules.
 */
export class ArchiveSalvage {
  readonly #input: SalvageInput;
  readonly #repaired: RepairedArchive;
  readonly #frames: FrameSalvage;
  readonly #parser: Parsing<SalvageReport>;
  readonly #knowledge: SalvageKnowledge;
  #report: SalvageReport | undefined;

  constructor(knowledge: SalvageKnowledge, write: (piece: Uint8Array) => void, kernels = Kernels.create()) {
    this.#knowledge = knowledge;
    this.#repaired = new RepairedArchive(kernels, write);
    this.#input = new SalvageInput(kernels);
    this.#frames = new FrameSalvage(this.#input, () => this.#advance());
    this.#parser = this.#parse();
  }

  /** Takes the next compressed bytes, cut anywhere, and does not keep them. */
  push(bytes: Uint8Array): void {
    this.#frames.push(bytes);
  }

  /** Ends the input. Throws ARCHIVE_DAMAGED if nothing shows which stream the archive contains. */
  end(): SalvageReport {
    this.#frames.end();
    this.#input.ended = true;
    this.#advance();
    if (!this.#report) throw new RelightError("INTERNAL", "archive salvage did not finish");
    return this.#report;
  }

  #advance(): void {
    if (this.#report) {
      // Ignore everything after the end of the archive.
      this.#input.window.consume(this.#input.window.length);
      return;
    }
    const step = this.#parser.next();
    if (step.done) this.#report = step.value;
  }

  *#parse(): Parsing<SalvageReport> {
    const magic = (yield* this.#input.upTo(natsarcMagic.length)) === natsarcMagic.length;
    const begins = this.#input.window.slice(0, magic ? natsarcMagic.length : 0);
    const isDamaged = this.#input.isSuspect(0, natsarcMagic.length);
    const format = isDamaged ? (this.#knowledge.format ?? "v1") : formatOfMagic(begins);
    const salvage = format === "v2" ? salvageV2 : salvageV1;
    return yield* salvage(this.#input, this.#repaired, this.#knowledge);
  }
}
