/** Where a test run leaves its results. */
import { fileURLToPath } from 'node:url';

export const RESULTS_DIRECTORY =
  process.env['FLOTILLA_TEST_RESULTS'] ?? fileURLToPath(new URL('../../.test-results', import.meta.url));
