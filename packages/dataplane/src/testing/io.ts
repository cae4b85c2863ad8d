/** The I/O implementation under test. vitest.config.ts runs the tests that depend on it once with each. */
import { PROXY_IO, type ProxyIo } from '@flotilla/shared';

export const TEST_IO: ProxyIo = PROXY_IO.find((io) => io === process.env['FLOTILLA_TEST_IO']) ?? 'io_uring';
