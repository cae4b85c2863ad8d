/** Checks that an installation of Flotilla contains the built dashboard. */
import { expect } from 'vitest';
import type { ApiCall } from './api.ts';

export async function expectDashboardServed(call: ApiCall): Promise<void> {
  const page = String((await call('GET', '/')).body);
  const script = /<script type="module" src="(.*?)"/.exec(page)?.[1];
  expect(script, page).toBeDefined();
  expect((await call('GET', `/${script}`)).headers.get('content-type')).toContain('text/javascript');
}
