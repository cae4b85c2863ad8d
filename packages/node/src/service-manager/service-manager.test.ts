/** Tests when a node does not notify a service manager. */
import { expect, it } from 'vitest';
import { createLogger } from '@flotilla/shared/runtime';
import { serviceManagerOf } from './service-manager.ts';

const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'main' });

it('sends no notifications without a usable NOTIFY_SOCKET', () => {
  expect(serviceManagerOf({ WATCHDOG_USEC: '1000' }, log)).toBeNull();
  expect(serviceManagerOf({ NOTIFY_SOCKET: '' }, log)).toBeNull();
  expect(serviceManagerOf({ NOTIFY_SOCKET: 'vsock:2:1' }, log)).toBeNull();
});
