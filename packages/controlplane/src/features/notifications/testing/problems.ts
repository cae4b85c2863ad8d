/** Problems and configurations for the tests of notifications. */
import type { Problem, ProblemCode } from '@flotilla/shared';
import { TestLog } from '../../../state-machine/testing/log.ts';

/** `id` is a code and a subject, such as `pool-down:api`. */
export function problem(id: string, fields: Partial<Problem> = {}): Problem {
  const [code, subject] = id.split(':') as [ProblemCode, string];
  const texts = { summary: `${subject} is down.`, effect: 'Clients get 503.', next: 'flotilla health' };
  return {
    id,
    code,
    subject,
    severity: 'critical',
    since: '2027-01-01T00:00:00.000Z',
    ...texts,
    causeId: null,
    ...fields,
  };
}

export const warning = (id: string, fields: Partial<Problem> = {}): Problem =>
  problem(id, { severity: 'warning', ...fields });

export function documentWith(...webhooks: string[]) {
  return {
    secrets: webhooks.map((name) => ({ name, value: `http://127.0.0.1/${name}` })),
    settings: { notify: webhooks.map((urlSecret) => ({ format: 'json', urlSecret })) },
  };
}

export function logWith(...webhooks: string[]): TestLog {
  const log = new TestLog();
  log.isChecked = false;
  log.join('n1');
  log.run({ type: 'config.replace', document: documentWith(...webhooks) });
  log.wait(1_000);
  return log;
}
