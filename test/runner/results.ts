/** The directory for test reports and the logs of failed tests. */
import { fileURLToPath } from 'node:url';

export const RESULTS_DIRECTORY =
  process.env['FLOTILLA_TEST_RESULTS'] ?? fileURLToPath(new URL('../../.test-results', import.meta.url));
