/** Tests the configuration editor: completion, errors, the live diff, drafts, and changes by other users. */
import type { Locator, Route } from 'playwright-core';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, waitFor } from '@flotilla/shared/testing';
import { parseYaml } from '@flotilla/shared/yaml';
import { hasBrowser } from '../../harness/browser.ts';
import { Cluster } from '../../harness/cluster.ts';
import { Dashboard, type Role, tokenOf, waitForCount } from '../../harness/dashboard.ts';

const health = { protocol: 'none' };
const backends = [1, 2, 3].map((number) => ({ id: `b${number}`, address: `127.0.0.1:${number}`, weight: 10 * number }));
const routesOf = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ match: { host: `site-${index}.example` }, pool: 'api' }));
const documentWith = (routes: readonly object[]) => ({
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }],
  pools: [{ name: 'api', health, upstream: { tls: { clientCertificate: 'shop' } }, backends }],
  certificates: [{ name: 'shop', ...CERTIFICATE_ONE }],
  secrets: [{ name: 'token', value: 'the first value' }],
});
const DOCUMENT = documentWith([{ pool: 'api', filters: [{ type: 'compress' }] }]);

const dashboard = new Dashboard({ hasTokens: true, backends: 0, document: DOCUMENT });

const find = (selector: string, hasText: string | RegExp = ''): Locator =>
  dashboard.page.locator(selector, { hasText });
const button = (name: string): Locator => dashboard.page.getByRole('button', { name, exact: true });
const press = async (...keys: string[]): Promise<void> => {
  for (const key of keys) await dashboard.page.keyboard.press(key);
};
const type = (text: string): Promise<void> => dashboard.page.keyboard.type(text);
const CONTENT = `document.querySelector('.config-text > div').shadowRoot.querySelector('.cm-content')`;
const scrollTop = (): Promise<number> => dashboard.page.evaluate(`${CONTENT}.parentNode.scrollTop`);

/** Sends a clipboard event to the editor, and returns the content of the clipboard afterwards. */
const clipboard = (event: 'copy' | 'paste', text = ''): Promise<string> =>
  dashboard.page.evaluate(`{
    const clipboardData = new DataTransfer();
    clipboardData.setData('text/plain', ${JSON.stringify(text)});
    ${CONTENT}.dispatchEvent(new ClipboardEvent('${event}', { clipboardData, cancelable: true }));
    clipboardData.getData('text/plain');
  }`);

/** The page has only the visible lines, so the text is read by copying it. */
async function editorText(): Promise<string> {
  await find('.cm-content').press('Control+a');
  return clipboard('copy');
}

async function edit(change: (text: string) => string): Promise<void> {
  await clipboard('paste', change(await editorText()));
}

async function open(role: Role = 'admin'): Promise<void> {
  await dashboard.open('config', role);
  await find('.cm-line', 'listeners').waitFor();
}

async function discard(): Promise<void> {
  await button('Discard …').click();
  await dashboard.press('Discard');
}

async function cursorAfter(text: string): Promise<void> {
  await find('.cm-line', text).first().click();
  await press('End');
}

/** CodeMirror ignores Enter for a moment after the list has opened, but not a click. */
const choose = (label: string): Promise<void> => find('.cm-completionLabel', new RegExp(`^${label}$`)).click();

const setWeight = async (id: string, weight: number): Promise<number> =>
  (await dashboard.call('PATCH', `/v1/pools/api/backends/${id}`, { body: { weight } })).body.revision;
const weights = async (): Promise<string> =>
  (await dashboard.call('GET', '/v1/pools/api')).body.backends.map(({ weight }: { weight: number }) => weight).join();
const stored = (): Promise<string> => dashboard.page.evaluate('JSON.stringify({ ...sessionStorage, ...localStorage })');

describe.runIf(hasBrowser)('the configuration editor', () => {
  beforeEach(() => dashboard.replaceConfig(DOCUMENT));

  it('says how to apply the file of an app that is pasted into it', async () => {
    await open();
    await edit(() => 'app: wiki\nhosts: [wiki.test]\n');
    await find('#config-problems', /1 problem.*flotilla apply FILE/).waitFor();
  });

  it('marks errors while typing, previews a change, and applies and undoes it with the keyboard', async () => {
    await open();
    const audit = async () => (await dashboard.call('GET', '/v1/audit')).body.items;
    const entries = await audit();
    const original = await editorText();
    await edit((text) => text.replace('8080', '99999').replace('pool: api', 'pool: apx'));
    await find('#config-problems li', /Line 3 listeners\[0\]\.port/).waitFor();
    expect(
      await find('.cm-lintRange-error')
        .allTextContents()
        .then((parts) => parts.join('')),
    ).toBe('port: 99999pool: apx');
    await dashboard.expectAccessible();
    await find('#config-problems button', 'routes[0].pool').press('Enter');
    // The cursor stays in place while the text becomes invalid and valid again.
    await type('[');
    await find('#config-problems li', 'Invalid YAML').waitFor();
    await press('Backspace', 'End', 'Backspace');
    await type('i');
    await find('#config-problems', /^1 problem.*port/).waitFor();

    await edit(
      () => `\uFEFF${original.replace('weight: 10', 'weight: "55"').replace(/^ {2}/gm, '\t').replaceAll('\n', '\r\n')}`,
    );
    await find('#config-changes li', 'pools.api.backends.b1.weight 10 → 55').waitFor();
    expect(await find('#config-problems, .cm-lintRange').count()).toBe(0);
    expect(await find('.cm-changedLine, .cm-addedLine').allTextContents()).toEqual(['        weight: "55"']);
    expect(await audit()).toEqual(entries);

    await press('Escape', 'Escape', 'Tab');
    expect(await find('.config-review:focus').count()).toBe(1);
    await press('Control+s');
    await find('dialog li', 'pools.api.backends.b1.weight 10 → 55').waitFor();
    await find('dialog button', 'Apply').press('Enter');
    await find('.cm-line', 'weight: 55').waitFor();
    expect(await weights()).toBe('55,20,30');
    expect(await stored()).not.toContain('flotilla-draft');
    await dashboard.undo('The configuration was applied.');
    await find('.cm-line', 'weight: 10').waitFor();
    expect(await weights()).toBe('10,20,30');
  });

  it('completes filters, their fields and names of pools, and describes fields', async () => {
    await open();
    await cursorAfter('type: compress');
    await press('Enter', 'Backspace');
    await type('- ');
    await choose('type');
    await choose('mirror');
    await press('Enter', 'Control+Space');
    await find('.cm-completionInfo', 'The pool that gets the copies.').waitFor();
    await choose('pool');
    await find('.cm-tooltip-autocomplete li', 'apipool').waitFor();
    await type('api');
    await waitForCount(find('.cm-tooltip-autocomplete'), 0);
    await press('Enter');
    await type('when: {method: GET');
    await find('#config-changes', /mirror.*GET/).waitFor();
    await find('.cm-line span', /^protocol$/)
      .first()
      .hover();
    await find('.cm-tooltip-hover', 'The protocol that clients use').waitFor();
  });

  it('shows and hides defaults without changing the meaning of the text or losing edits', async () => {
    await open();
    const short = await editorText();
    expect(short).toMatch(/keyPem: \(kept\)[^]*value: \(kept\)/);
    expect(short).not.toContain('maxConnections');
    await find('.cm-pem', /valid \d{4}-/).waitFor();
    expect(await find('.cm-content').innerText()).not.toContain('BEGIN');
    const toggle = dashboard.page.getByLabel('Show defaults');
    const expectNoChanges = async () => {
      await button('Apply …').click();
      await find('#config-status', /^Revision \d+\. There are no changes to apply/).waitFor();
    };
    await expectNoChanges();
    await toggle.check();
    await expectNoChanges();
    expect(parseYaml(await editorText())).toEqual((await dashboard.call('GET', '/v1/config')).body);
    const change = (text: string) => `# mine\n${text.replace('weight: 20', 'weight: 21 # why')}`;
    await edit(change);
    await toggle.uncheck();
    expect(await editorText()).toBe(change(short));
  });

  it('keeps a draft through navigation, a new sign-in and a reload, but never stores keys or secrets', async () => {
    const { page } = dashboard;
    await open();
    await cursorAfter('port: 8080');
    await type(' # one');
    await find('#pages a', 'Events').click();
    // The node rejects the token as if it had been replaced.
    await page.route('**/v1/status', (route) => route.continue({ headers: { authorization: 'Bearer old' } }), {
      times: 1,
    });
    await page.getByLabel('API token').fill(tokenOf('admin'));
    await press('Enter');
    await find('#pages a', 'Configuration').click();
    await find('.cm-content').focus();
    await type('!');
    await find('.cm-line', 'port: 8080 # one!').waitFor();
    await press('Control+z');
    await find('.cm-line', /port: 8080 # one$/).waitFor();
    await press('Control+z');
    await find('.cm-line', /port: 8080$/).waitFor();

    const { certPem, keyPem } = CERTIFICATE_TWO;
    const added = `certificates:\n  - ${JSON.stringify({ name: 'two', certPem, keyPem })}\n`;
    await edit((text) => text.replace('value: (kept)', 'value: hunter2').replace('certificates:\n', added));
    await find('#config-status', 'drops its private keys and secret values').waitFor();
    await find('#config-changes', /certificates\.two.*valid \d{4}-/).waitFor();
    expect(await find('main').innerText()).not.toContain(certPem.split('\n')[1]);
    const warned = page.waitForEvent('dialog').then((dialog) => dialog.accept());
    await Promise.all([warned, page.reload()]);
    await find('.notice', 'restored without its private keys').waitFor();
    await find('#config-problems', 'secrets[0].value').waitFor();
    expect(await editorText()).toContain('"name":"two"');
    expect(await stored()).not.toMatch(/hunter2|PRIVATE/);
    await discard();
    expect(await stored()).not.toContain('flotilla-draft');
  });

  it('asks before signing out with a draft, and leaves nothing of it for the next user', async () => {
    await open();
    await edit((text) => text.replace('weight: 10', 'weight: 11'));
    dashboard.page.on('dialog', (dialog) => void dialog.dismiss());
    await find('header button', 'Sign out').click();
    await Promise.all([dashboard.page.waitForEvent('load'), dashboard.press('Sign out')]);
    expect(await stored()).not.toContain('flotilla-draft');
  });

  it('reports a concurrent change, and carries the edits over without reverting it', async () => {
    await open();
    await edit((text) => text.replace('weight: 10', 'weight: 11').replace('weight: 30', 'weight: 31'));
    await setWeight('b2', 22);
    const revision = await setWeight('b3', 33);
    await find('.notice', `now at revision ${revision}`).locator('li', { hasText: 'api/b3' }).waitFor();
    await button('Show what changed').click();
    await find('dialog ins', 'weight: 22').waitFor();
    await dashboard.expectAccessible();
    await dashboard.press('Close');
    await press('Control+s', 'Enter');
    await button('Keep theirs').click();
    await find('#config-changes', /^Changes\s*~?\s*pools\.api\.backends\.b1\.weight 10 → 11\s*$/).waitFor();

    // A change during the confirmation is not overwritten either.
    await button('Apply …').click();
    await find('dialog li').waitFor();
    await setWeight('b2', 23);
    await dashboard.press('Apply');
    await find('.notification.failed').waitFor();
    await button('Carry my edits over').click();
    await button('Apply …').click();
    await dashboard.press('Apply');
    await dashboard.notification('The configuration was applied.').waitFor();
    expect(await weights()).toBe('11,23,33');
  });

  it('shows why a guard has undone a change, and restores the edits so that they can be corrected', async () => {
    const { page } = dashboard;
    const routes = [{ name: 'shop', respond: { status: 200 } }];
    await dashboard.replaceConfig({ ...documentWith(routes), settings: { guard: { watchMs: 600_000 } } });
    onTestFinished(async () => void (await dashboard.call('PUT', '/v1/config?guardMs=0', { body: DOCUMENT })));
    await open();
    await edit((text) =>
      `# mine\n${text.replace(/respond:.*(\n +status: 200)?/, 'respond: { status: 503 }')}`.replace(
        'value: (kept)',
        'value: hunter2',
      ),
    );
    await button('Apply …').click();
    expect(await page.getByLabel('seconds').inputValue()).toBe('600');
    await dashboard.press('Apply');
    await find('.guard', /is being watched.* min left/).waitFor();
    await waitFor('the undo', async () => {
      await fetch(`http://127.0.0.1:${dashboard.node.webPort}/`).then((response) => response.text());
      return (await find('.guard', 'was undone').count()) === 1;
    });
    const findings = await find('.guard li').allInnerTexts();
    expect(findings[0]).toMatch(/access may work again.*secrets.token/);
    expect(findings[1]).toContain('shop');
    await button('Restore my edits').waitFor();
    expect(await stored()).not.toContain('hunter2');
    await button('Restore my edits').click();
    expect(await editorText()).toMatch(/^# mine[^]*status: 503[^]*hunter2/);

    await edit((text) => text.replace('503', '204'));
    await button('Apply …').click();
    await page.getByLabel('seconds').fill('1');
    await dashboard.press('Apply');
    await find('.guard.warn-edge', 'not enough evidence').waitFor();
    expect((await fetch(`http://127.0.0.1:${dashboard.node.webPort}/`)).status).toBe(204);
    await find('#pages a', 'Routes').click();
    await find('.routes-match .tag', 'shop').waitFor();
  });

  it('confirms a change, and undoes one that was made elsewhere, on any page', async () => {
    await open();
    await edit((text) => text.replace('weight: 10', 'weight: 11'));
    await button('Apply …').click();
    await dashboard.page.getByLabel('Undo unless confirmed within').check();
    await dashboard.press('Apply');
    await find('.guard', /will be undone in \d min/).waitFor();
    await dashboard.expectAccessible();
    await find('#pages a', 'Events').click();
    await button('Confirm').click();
    await find('.guard', 'was confirmed').getByRole('button', { name: 'Dismiss' }).click();

    await dashboard.call('PATCH', '/v1/pools/api/backends/b2?guardMs=600000', { body: { weight: 22 } });
    await button('Undo now').click();
    await find('.guard', 'was undone').waitFor();
    expect([await weights(), await find('.guard').count()]).toEqual(['11,20,30', 1]);
  });

  it('lets a viewer search text that is not on the screen, and follows the cluster without scrolling', async () => {
    await dashboard.call('PUT', '/v1/config', { body: documentWith(routesOf(200)) });
    await open('viewer');
    expect(await dashboard.page.getByRole('button', { name: /Apply|Check|Discard/ }).count()).toBe(0);
    await press('Control+f');
    await type('site-150.');
    await press('Enter');
    const line = find('.cm-line', 'site-150.');
    await line.waitFor();
    const [before, scrolled] = [(await line.boundingBox())!.y, await scrollTop()];
    await cursorAfter('site-150.');
    await type('x');
    const { body } = await dashboard.call('PUT', '/v1/config', { body: documentWith(routesOf(200).slice(20)) });
    await find('#config-status', `Revision ${body.revision}.`).waitFor();
    await waitFor('the line to be in its place', async () => Math.abs((await line.boundingBox())!.y - before) < 2);
    expect(await scrollTop()).toBeLessThan(scrolled);
    expect(await line.innerText()).toMatch(/example$/);
    await dashboard.expectAccessible();
  });

  it('sends a large document to the node only on request', async () => {
    await open();
    const dryRuns: string[] = [];
    dashboard.page.on('request', (request) => request.url().includes('dryRun') && dryRuns.push(request.url()));
    const padding = `# ${'large '.repeat(20)}\n`.repeat(1100);
    await edit((text) => text.replace('pool: api', 'pool: apx') + padding);
    await find('#config-changes', /validated only by Check.*pool: apx/s).waitFor();
    await type('oops');
    await find('#config-problems', 'Invalid YAML').waitFor();
    expect(dryRuns).toEqual([]);
    await press('Shift+Home', 'Backspace');
    await button('Check').click();
    await find('#config-problems', 'routes[0].pool').waitFor();
    expect(dryRuns).toHaveLength(1);
  });

  it('ignores the late result for an earlier text, and checks again after a network error', async () => {
    await open();
    const held: Route[] = [];
    await dashboard.page.route(/dryRun/, (route) => void held.push(route), { times: 2 });
    await edit((text) => text.replace('weight: 10', 'weight: 11'));
    const first = await waitFor('the first dry run', () => held[0]);
    await edit((text) => text.replace('weight: 11', 'weight: 12'));
    await first.continue();
    const second = await waitFor('the second dry run', () => held[1]);
    expect(await find('#config-changes').innerText()).not.toContain('→ 11');
    await second.abort();
    await find('#config-changes li', '10 → 12').waitFor();
  });

  it('offers a reload if the editor cannot be loaded', async () => {
    await dashboard.page.route('**/assets/editor-*', (route) => route.abort(), { times: 1 });
    await dashboard.open('config');
    await button('Reload the page').click();
    await find('.cm-line', 'listeners').waitFor();
  });

  it('guides the user from an empty cluster to the first proxied request', async () => {
    await using fresh = await Cluster.prepare({ nodes: 1, backends: 1, settings: { initialConfig: undefined } });
    const [node, backend] = [fresh.nodes[0]!, fresh.backends[0]!];
    node.process.start();
    await Promise.all([backend.start(), fresh.leader()]);
    await dashboard.page.goto(`http://${node.api}/`);
    await find('#state', 'The cluster has no configuration yet').waitFor();
    await find('main a', 'Open the configuration').click();
    await find('#config-changes', 'Listeners opened: web').waitFor();
    await edit((text) => text.replaceAll(/127\.0\.0\.1:\d+/g, `127.0.0.1:${backend.port}`));
    await button('Apply …').click();
    await dashboard.press('Apply');
    await node.waitReady();
    expect((await fetch(`http://127.0.0.1:${node.webPort}/`)).status).toBe(200);
    await waitForCount(find('#config-status', 'example'), 0);
  });
});
