/** Tests that the `alerts` of an app reach its sites, and no others. */
import { LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { AppLog } from '../apps/testing/app-log.ts';
import { refusalOf } from '../apps/testing/samples.ts';
import { alertsOf } from './app-alerts.ts';

const SHOP = { app: 'shop', hosts: ['shop.test', '*.shop.test'], backends: ['10.0.0.1:80'], plainHttp: true };
const USUAL = { failureRatio: 0.1, afterMs: 0, muted: false };

it('applies a file in which only the alerts differ, to all hosts of that app', () => {
  const log = new AppLog();
  log.apply(SHOP);
  expect(alertsOf(log.state, 'shop.test')).toEqual(USUAL);
  log.apply({ ...SHOP, alerts: { failureRatio: 0.02, afterMs: '5m' } });
  const own = { failureRatio: 0.02, afterMs: 300_000, muted: false };
  const sites = ['shop.test', '*.shop.test', 'other.test'];
  expect(sites.map((site) => alertsOf(log.state, site))).toEqual([own, own, USUAL]);
  log.apply(SHOP);
  expect(alertsOf(log.state, 'shop.test')).toEqual(USUAL);
});

it('refuses alerts until the upgrade is finished', () => {
  const log = new AppLog(LEVEL_OF.appAlerts - 1);
  expect(refusalOf(() => log.apply({ ...SHOP, alerts: { muted: true } }))).toContain('alerts: needs feature level');
});
