/** The I/O implementations that tests use. A test never runs with another one than it names. */
import { PROXY_IO, type ProxyIo } from '@flotilla/shared';
import { libcFunctions } from '@flotilla/shared/runtime';

const SYS_IO_URING_SETUP = 425;
/** The size of `struct io_uring_params`, and the offset of its flags. */
const [PARAMS_BYTES, FLAGS_OFFSET] = [120, 8];
/** SINGLE_ISSUER and DEFER_TASKRUN, which need Linux 6.1. */
const SETUP_FLAGS = (1 << 12) | (1 << 13);

/**
 * Returns why this machine cannot use an implementation, or '' if it can. It queries the kernel itself, so that a bug in
 * the proxy's own detection fails tests instead of skipping them.
 */
export function missingIoReason(io: ProxyIo): string {
  if (io === 'node') return '';
  const libc = libcFunctions({
    syscall: { arguments: ['int32', 'int32', 'buffer'], return: 'int32' },
    close: { arguments: ['int32'], return: 'int32' },
  });
  if (libc === null) return `${io} needs Linux and a Node.js with node:ffi`;
  if (io === 'epoll') return '';
  const params = Buffer.alloc(PARAMS_BYTES);
  params.writeUInt32LE(SETUP_FLAGS, FLAGS_OFFSET);
  const fd = libc.syscall(SYS_IO_URING_SETUP, 1, params);
  if (fd < 0) return 'the kernel forbids io_uring, or is older than Linux 6.1';
  libc.close(fd);
  return '';
}

/** The implementation that vitest.config.ts sets for a project, or else the fastest one of this machine. */
export const TEST_IO: ProxyIo =
  PROXY_IO.find((io) => io === process.env['FLOTILLA_TEST_IO']) ??
  PROXY_IO.find((io) => missingIoReason(io) === '') ??
  'node';

export function assertIo(wanted: ProxyIo, active: ProxyIo | undefined): void {
  if (active !== wanted) throw new Error(`the test needs ${wanted}, but the proxy uses ${active}`);
}
