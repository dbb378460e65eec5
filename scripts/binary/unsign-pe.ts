/**
 * Returns a 64-bit Windows program without its signature. `node --build-sea` leaves the header pointing to where Node's
 * signature was. Windows would call it invalid, and `signtool` would refuse to add another.
 */
export function unsignPe(program: Buffer): Buffer {
  const header = program.readUInt32LE(0x3c) + 24;
  if (program.readUInt16LE(header) !== 0x20b) throw new Error("this is not a 64-bit Windows program");
  const checksum = header + 64;
  const certificates = header + 144;
  // The signature itself has moved to the new end of the file.
  const unsigned = Buffer.from(program.subarray(0, program.length - program.readUInt32LE(certificates + 4)));
  return unsigned.fill(0, checksum, checksum + 4).fill(0, certificates, certificates + 8);
}
