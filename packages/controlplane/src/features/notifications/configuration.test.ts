/** Tests the references from `settings.notify` to secrets in every way that the configuration can change. */
import { validateConfig } from '@flotilla/shared/schema';
import { expect, it } from 'vitest';
import { configuredWebhooks } from './state/outbox.ts';
import { documentWith, logWith } from './testing/problems.ts';

const { secrets, settings } = documentWith('hook');

it('rejects a missing secret, one that is used twice, and a URL without repeating it', () => {
  expect(validateConfig({ settings })).toMatchObject({
    errors: [{ path: 'settings.notify[0].urlSecret', message: 'there is no secret "hook"' }],
  });
  expect(validateConfig({ secrets, settings: documentWith('hook', 'hook').settings })).toMatchObject({
    errors: [{ path: 'settings.notify[1].urlSecret', message: '"hook" is already used by notify[0]' }],
  });
  const withUrl = validateConfig({ settings: documentWith('https://a.test/hidden').settings });
  expect(withUrl).toMatchObject({ errors: [{ path: 'settings.notify[0].urlSecret' }] });
  expect(JSON.stringify(withUrl)).not.toContain('hidden');
  expect(logWith().run({ type: 'resource.patch', kind: 'settings', name: '', patch: settings })).toMatchObject({
    details: [{ path: 'notify[0].urlSecret' }],
  });
});

it('refuses to delete the secret of a webhook, and restores both in a rollback', () => {
  const log = logWith('hook');
  const { revision } = log.state.meta;
  expect(log.run({ type: 'resource.delete', kind: 'secret', name: 'hook' })).toMatchObject({ code: 'CONFLICT' });
  log.run({ type: 'config.replace', document: {} });
  expect(configuredWebhooks(log.state)).toEqual([]);
  expect(log.run({ type: 'config.rollback', revision })).toMatchObject({ ok: true });
  expect(configuredWebhooks(log.state)).toEqual(settings.notify);
  expect(log.state.secrets.has('hook')).toBe(true);
});
