/**
 * Large instrumented modules are stored and sent compressed: they then fit a frame, and only a container that has room
 * to run one ever holds it whole. The compressed form is a module of two custom sections, the metadata and the
 * Zstandard data, so `readMeta` reads both forms.
 */
import { promisify } from 'node:util';
import { constants, type ZstdOptions, zstdCompressSync, zstdDecompress, zstdDecompressSync } from 'node:zlib';
import { BinaryWriter } from './binary.js';
import { META_SECTION, type ModuleMeta, readMeta } from './meta.js';

const MAX_UNCOMPRESSED_BYTES = 8 * 1024 * 1024;
const DATA_SECTION = 'drvs.zstd';

export function compressIfLarge(module: Uint8Array): Uint8Array {
  if (module.length <= MAX_UNCOMPRESSED_BYTES) return module;
  const data = zstdCompressSync(module, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
  const meta: ModuleMeta = {
    ...readMeta(module),
    compressed: { dataBytes: data.length, moduleBytes: module.length },
  };
  const out = new BinaryWriter().raw(module, 0, 8);
  out.u8(0).sized(new BinaryWriter().name(META_SECTION).raw(Buffer.from(JSON.stringify(meta))));
  return out.u8(0).sized(new BinaryWriter().name(DATA_SECTION).raw(data)).result();
}

/** One output chunk, so that the result is not copied. */
const optionsFor = (bytes: number): ZstdOptions => ({ chunkSize: bytes + 1, maxOutputLength: bytes });

export async function decompress(stored: Uint8Array, { compressed }: ModuleMeta): Promise<Uint8Array> {
  if (compressed === undefined) return stored;
  return promisify(zstdDecompress)(
    stored.subarray(-compressed.dataBytes),
    optionsFor(compressed.moduleBytes),
  );
}

export function decompressSync(stored: Uint8Array, { compressed }: ModuleMeta): Uint8Array {
  if (compressed === undefined) return stored;
  return zstdDecompressSync(stored.subarray(-compressed.dataBytes), optionsFor(compressed.moduleBytes));
}
