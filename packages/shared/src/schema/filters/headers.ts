/** Schema of the `headers` filter. */
import Type from 'typebox';
import { closed, type CompleteStatic, headerMap, token, withDefault } from '../language/build.ts';
import type { ErrorCollector } from '../language/check.ts';
import { HEADER_EDITS_MAX_COUNT, HEADER_VALUE_MAX_CHARS } from '../limits.ts';
import { checkHeaderName, checkHeaderTemplates } from '../routes/relations-conditions.ts';
import { defineFilter, filterSchema } from './define.ts';
import { statusFields } from './statuses.ts';

/** The proxy keeps or replaces these depending on the peer, so a filter cannot tell whether they will be absent. */
const FORWARDING_HEADER =
  /^(x-forwarded-(for|proto|host|port|client-cert|server|prefix|ssl|by)|forwarded|x-real-ip|x-request-id)$/i;

const values = (description: string) =>
  withDefault(
    headerMap(HEADER_VALUE_MAX_CHARS, HEADER_EDITS_MAX_COUNT, `${description} Values can contain variables.`),
    {},
  );

const EDITS = {
  remove: withDefault(
    Type.Array(token('A header name.'), {
      maxItems: HEADER_EDITS_MAX_COUNT,
      description: 'Headers with these names are not passed on. Case is ignored.',
    }),
    [],
  ),
  set: values('Headers to add or replace. An empty value removes the header.'),
  setIfAbsent: values('Headers to add unless the message has them.'),
  append: values('Headers to add after those of the same name.'),
};

const RequestSchema = closed(EDITS, 'Changes to the request that the backend gets.');

const ResponseSchema = closed(
  { ...EDITS, ...statusFields(200, 'of the responses to change. If both lists are empty, all responses are changed') },
  'Changes to the response, whether it comes from a backend or is generated.',
);

export const headers = defineFilter({
  schema: filterSchema('headers', 'Sets, appends and removes headers of requests and responses.', {
    request: withDefault(RequestSchema, {}),
    response: withDefault(ResponseSchema, {}),
  }),
  check({ request, response }, path, { errors }) {
    checkEdits(request, `${path}.request`, errors);
    checkEdits(response, `${path}.response`, errors);
    for (const name of Object.keys(request.setIfAbsent).filter((key) => FORWARDING_HEADER.test(key)))
      errors.add(
        `${path}.request.setIfAbsent[${JSON.stringify(name)}]`,
        "is a header that clients can forge; use set, or keep a proxy's value with the listener's trustedProxies",
      );
  },
});

function checkEdits(edits: CompleteStatic<typeof RequestSchema>, path: string, errors: ErrorCollector): void {
  for (const [at, name] of edits.remove.entries()) {
    checkHeaderName(name, `${path}.remove[${at}]`, errors);
    if (isHost(name)) errors.add(`${path}.remove[${at}]`, 'Host cannot be removed; use set to change it');
  }
  for (const action of ['set', 'setIfAbsent', 'append'] as const) {
    checkHeaderTemplates(edits[action], `${path}.${action}`, errors);
    if (action !== 'set' && Object.keys(edits[action]).some(isHost))
      errors.add(`${path}.${action}`, 'cannot add a second Host; use set to change it');
  }
}

const isHost = (name: string): boolean => name.toLowerCase() === 'host';
