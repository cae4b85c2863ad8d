/** Runs before each test file that starts processes. */
import { waitForSpareCpu } from './admission.ts';

await waitForSpareCpu(Number(process.env['VITEST_POOL_ID']));
