/** Checks that no hint or message of the API reaches a user of the CLI with a route, a parameter or a header in it. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ERROR_CODES, reword } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { inCliTerms } from './api-terms.ts';

const API_TERM =
  /\/v1\/| \/(docs|ready)\b|\?\w+=|\w=true|If-(None-)?Match|Retry-After|Idempotency-Key|X-Flotilla|Bearer/;
/** These concern malformed requests, which the CLI does not send. */
const ONLY_FOR_API_CLIENTS =
  /^(If-Match is not|(this )?Idempotency-Key|Send the value of the ETag|Specify both: \?pool)/;

/** Returns the sentences in all statements that create an error, a hint or a message. */
function errorTexts(): string[] {
  return globSync(join(import.meta.dirname, '../../controlplane/src/**/*.ts'))
    .filter((path) => !/\.test\.ts$|\/testing\//.test(path))
    .flatMap(
      (path) => readFileSync(path, 'utf8').match(/(Error\(|refuse\(|([hH]int|HINT|message)(:| =))[^]*?;$/gm) ?? [],
    )
    .flatMap((statement) => statement.match(/'[^'\n]*'|`[^`\n]*`|"[^"\n]*"/g) ?? [])
    .map((literal) => reword(literal.slice(1, -1)))
    .filter((text) => text.split(' ').length > 2 && !ONLY_FOR_API_CLIENTS.test(text));
}

it('translates every hint and message that has a term of the API', () => {
  const hints = Object.values(ERROR_CODES).map(({ hint }) => hint);
  const texts = [...hints, ...errorTexts()].filter((text) => API_TERM.test(text));
  expect(texts.length).toBeGreaterThan(20);
  const untranslated = texts.map((text) => inCliTerms(text, true)).filter((text) => API_TERM.test(text));
  expect(untranslated, 'add these to TERMS in api-terms.ts').toEqual([]);
  expect(texts.map((text) => inCliTerms(text, false)).filter((text) => text.includes('--force'))).toEqual([]);
});

it('recommends --force only for a command that has it', () => {
  const hint = 'Start other members first. To skip this check, use ?force=true.';
  expect(inCliTerms(hint, true)).toBe('Start other members first. To skip this check, use --force.');
  expect(inCliTerms(hint, false)).toBe('Start other members first.');
});
