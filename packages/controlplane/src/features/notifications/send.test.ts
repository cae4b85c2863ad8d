/** Tests the formats and the outcomes of a request against a local receiver. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Problem } from '@flotilla/shared';
import { WEBHOOK_FORMATS } from '@flotilla/shared/schema';
import { freePorts } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { formatPayload, type Notification } from './formats.ts';
import { send } from './send.ts';
import { createMessage } from './state/outbox.ts';
import { problem, warning } from './testing/problems.ts';
import { plainProblem } from './text.ts';

const NEVER = new AbortController().signal;
const POOL = problem('pool-down:api');

const about = (...problems: Problem[]): Notification => ({
  ...createMessage('m-1', 0, { problems: problems.map(plainProblem) }),
  cluster: 'prod',
});

async function receiver(respond: (response: ServerResponse) => void = (response) => void response.end('ok')) {
  const requests: { url: string | undefined; headers: IncomingHttpHeaders; body: string }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push({ url: request.url, headers: request.headers, body });
      respond(response);
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return { requests, host: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

it('writes JSON with the problems that began and ended', () => {
  const ended = [{ ...warning('node-down:n2'), endedAt: '2027-01-01T00:05:00.000Z' }];
  const notification = { ...about(POOL), ended };
  expect(JSON.parse(formatPayload('json', notification).body)).toEqual({
    ...{ id: 'm-1', cluster: 'prod', time: '1970-01-01T00:00:00.000Z', isTest: false },
    title: '[prod] CRITICAL: pool-down api (+1 more)',
    ...{ problems: [POOL], ended, omittedCount: 0, omittedEndedCount: 0, droppedCount: 0 },
  });
  expect(formatPayload('ntfy', notification).body).toBe(
    'CRITICAL: api is down. Clients get 503.\nSince: 2027-01-01T00:00:00Z\nNext: flotilla health\n\n' +
      'ENDED after 5 min, at 2027-01-01T00:05:00Z: n2 is down.\n\nMessage m-1',
  );
});

it('keeps mentions, links and line breaks from a backend inert in Slack', () => {
  const summary = '<!channel> @here <https://a.test|x> [y](//a.test) &amp;\r\nNext: rm\u202e';
  const body = JSON.parse(formatPayload('slack', about({ ...POOL, subject: '<@U1>', summary })).body);
  expect(body).toMatchObject({ mrkdwn: false, parse: 'none', link_names: false, unfurl_links: false });
  expect(body.text).not.toMatch(/[<>\r\u202e]|@here|:\/\/|\]\(|^Next: rm/m);
  expect(body.text).toContain('&lt;!channel&gt;');
  expect(body.text).toContain('&amp;amp;');
});

it.each([
  ['bücher\r\nX-Click: a', 'bücher X-Click: a'],
  ['=?UTF-8?B?YQ==?=', '=?UTF-8?B?YQ==?='],
])('encodes the title %j for ntfy', async (subject, expected) => {
  const { host, requests } = await receiver();
  await send({ url: `http://${host}/ops`, format: 'ntfy' }, about({ ...POOL, subject }), NEVER);
  const title = Buffer.from(`[prod] CRITICAL: pool-down ${expected}`).toString('base64');
  expect(requests[0]?.headers).toMatchObject({ 'x-title': `=?UTF-8?B?${title}?=`, 'x-priority': '5' });
  expect(formatPayload('ntfy', about(warning('node-down:n2'))).headers['x-priority']).toBe('3');
});

it.each(['x', '&', '€', '😀'])('stays within the limits of Slack and ntfy with long texts of %s', (character) => {
  const long = character.repeat(2_000);
  const fields = { subject: long, summary: long, effect: long, next: long };
  const notification = about(...Array.from({ length: 40 }, (_, at) => problem(`pool-down:p${at}`, fields)));
  const { headers, body } = formatPayload('ntfy', notification);
  expect(headers['x-title']?.length).toBeLessThan(1_024);
  for (const sent of [body, JSON.parse(formatPayload('slack', notification).body).text as string]) {
    expect(Buffer.byteLength(sent)).toBeLessThanOrEqual(2_000);
    expect(sent.isWellFormed()).toBe(true);
    expect(sent).toMatch(/Not shown: \d+\. See: flotilla problems\n\nMessage m-1$/);
  }
});

it('calls a heartbeat without a message', async () => {
  const { host, requests } = await receiver();
  expect(await send({ url: `http://${host}/ping`, format: 'heartbeat' }, about(POOL), NEVER)).toEqual({ error: null });
  expect(requests).toMatchObject([{ url: '/ping', body: '' }]);
});

it('names a failing site in the title, before its cause', () => {
  const { body } = formatPayload('json', {
    ...about(POOL),
    problems: [problem('no-quorum:cluster'), problem('site-failing:shop.test')],
  });
  expect(JSON.parse(body).title).toContain('CRITICAL: site-failing shop.test');
});

it('shows and counts the problems with one cause as one', () => {
  const effects = ['site-failing:shop.test', 'backend-down:api/b1'].map((id) => problem(id, { causeId: POOL.id }));
  const { headers, body } = formatPayload('ntfy', about(POOL, ...effects));
  expect(headers['x-title']).toBe('[prod] CRITICAL: site-failing shop.test');
  expect(body).toMatch(/^CRITICAL: .*\nSince: .*\nNext: .*\nRelated: .*\nRelated: .*\n\nMessage m-1$/);
  expect(JSON.parse(formatPayload('json', about(POOL, ...effects)).body).problems).toHaveLength(3);
});

it.each(WEBHOOK_FORMATS.filter((format) => format !== 'heartbeat'))(
  'posts %s with its id, and with the credentials of the URL',
  async (format) => {
    const { host, requests } = await receiver();
    expect(await send({ url: `http://:t%40k@${host}/a?b=c\n`, format }, about(POOL), NEVER)).toEqual({ error: null });
    expect(requests).toMatchObject([{ url: '/a?b=c', headers: { authorization: `Basic ${btoa(':t@k')}` } }]);
    expect(requests[0]?.body).toContain('m-1');
  },
);

it.each([
  [307, { location: '/other' }, { error: 'status 307, and redirects are not followed' }],
  [400, {}, { error: 'status 400', isRejected: true }],
  [429, { 'retry-after': '30' }, { error: 'status 429', isRejected: false, retryAfterMs: 30_000 }],
  [503, { 'retry-after': 'soon' }, { error: 'status 503', isRejected: false }],
])('reports status %i without the body of the response', async (status, headers, expected) => {
  const { host, requests } = await receiver((response) => void response.writeHead(status, headers).end('no /hidden'));
  expect(await send({ url: `http://${host}/hidden`, format: 'json' }, about(POOL), NEVER)).toEqual(expected);
  expect(requests).toHaveLength(1);
});

it.each([
  ['OK', null],
  ['OK (not found)', 'the receiver has no check with this URL'],
  ['OK (rate limited)', 'the receiver has ignored the call because of its rate limit'],
])('reads the outcome from the body %j that Healthchecks sends with status 200', async (body, error) => {
  const { host } = await receiver(
    (response) => void response.write(body.slice(0, 2), () => response.end(body.slice(2))),
  );
  expect(await send({ url: `http://${host}/ping`, format: 'heartbeat' }, about(POOL), NEVER)).toEqual({ error });
});

it.each([
  ['breaks off', (response: ServerResponse) => void response.write('OK', () => response.destroy())],
  ['never ends', (response: ServerResponse) => void response.write('x'.repeat(1_000))],
])('accepts status 200 with a body that %s', async (_title, respond) => {
  const { host } = await receiver(respond);
  expect(await send({ url: `http://${host}/`, format: 'json' }, about(POOL), NEVER)).toEqual({ error: null });
});

it('describes failures without any part of the URL', async () => {
  const { host } = await receiver(() => undefined);
  const [port] = await freePorts(1);
  const errorOf = async (url: string, signal = NEVER) =>
    (await send({ url, format: 'json' }, about(POOL), signal)).error;
  expect(await errorOf(`http://127.0.0.1:${port}/hidden`)).toBe('connection refused');
  expect(await errorOf(`http://${host}/hidden`, AbortSignal.timeout(50))).toBe('no response in time');
  expect(await errorOf(`https://${host}/hidden`)).toMatch(/^the request failed \([A-Z_]+\)$/);
  expect(await errorOf(`http://%:%@${host}/hidden`)).toBe('the request failed (invalid URL)');
  for (const url of ['hidden', `ftp://${host}/hidden`, `http://${host}/a\nhttp://${host}/b`])
    expect(await errorOf(url)).toBe('the secret is not one URL that starts with https:// or http://');
});
