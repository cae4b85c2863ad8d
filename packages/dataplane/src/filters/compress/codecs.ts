/** The three compression formats of node:zlib behind one interface. */
import type { Transform } from 'node:stream';
import type { FilterConfigOf } from '@flotilla/shared';
import type { Encoding } from '../../message/negotiate.ts';

const KIB = 1024;
/** A window of 256 KiB for Brotli and zstd. It bounds their memory, and is far below the 8 MB of RFC 9659. */
const WINDOW_BITS = 18;
/** Each output buffer that a stream fills costs another round trip to the thread pool. */
const OUTPUT_BUFFER_BYTES = 32 * KIB;

export interface Codec {
  /** The size that `compress` handles in about a millisecond. */
  readonly syncMaxBytes: number;
  /** An estimate for one streamed response: the state of the library, and the input and output that wait. */
  readonly memoryBytes: number;
  compress(body: Buffer): Buffer;
  /** The stream flushes after each write, so the client can decode everything that was written. */
  createStream(): Transform;
}

export function createCodecs(config: FilterConfigOf<'compress'>): Readonly<Record<Encoding, Codec>> {
  const { gzipLevel, brotliLevel, zstdLevel } = config;
  const zlib = process.getBuiltinModule('node:zlib');
  const { constants } = zlib;
  const chunkSize = OUTPUT_BUFFER_BYTES;
  const brotli = { [constants.BROTLI_PARAM_QUALITY]: brotliLevel, [constants.BROTLI_PARAM_LGWIN]: WINDOW_BITS };
  const zstd = { [constants.ZSTD_c_compressionLevel]: zstdLevel, [constants.ZSTD_c_windowLog]: WINDOW_BITS };
  return {
    gzip: {
      memoryBytes: 768 * KIB,
      syncMaxBytes: (gzipLevel <= 4 ? 32 : gzipLevel <= 6 ? 16 : 4) * KIB,
      compress: (body) => zlib.gzipSync(body, { level: gzipLevel }),
      createStream: () => zlib.createGzip({ level: gzipLevel, flush: constants.Z_SYNC_FLUSH, chunkSize }),
    },
    br: {
      memoryBytes: (brotliLevel <= 4 ? 2_048 : 3_584) * KIB,
      syncMaxBytes: (brotliLevel <= 4 ? 16 : 8) * KIB,
      compress: (body) => zlib.brotliCompressSync(body, { params: brotli }),
      createStream: () =>
        zlib.createBrotliCompress({ params: brotli, flush: constants.BROTLI_OPERATION_FLUSH, chunkSize }),
    },
    zstd: {
      memoryBytes: (zstdLevel <= 3 ? 2_048 : 3_584) * KIB,
      syncMaxBytes: (zstdLevel <= 3 ? 64 : 24) * KIB,
      // With the size, zstd allocates smaller tables.
      compress: (body) => zlib.zstdCompressSync(body, { params: zstd, pledgedSrcSize: body.length }),
      createStream: () => zlib.createZstdCompress({ params: zstd, flush: constants.ZSTD_e_flush, chunkSize }),
    },
  };
}
