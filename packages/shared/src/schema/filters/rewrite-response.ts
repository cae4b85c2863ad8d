/** Schema of the `rewrite-response` filter. */
import Type, { type TSchema } from 'typebox';
import { closed, oneOf, orNull, withDefault } from '../language/build.ts';
import type { ErrorCollector } from '../language/check.ts';
import { text } from '../language/fields.ts';
import { isHostName, isIpv4 } from '../../net/index.ts';
import { checkTemplate } from '../routes/relations-conditions.ts';
import { defineFilter, filterSchema } from './define.ts';

const ITEMS_MAX_COUNT = 64;
const URL_PREFIX = /^(\/(?!\/)|(https?|%\{scheme\}):\/\/(?!\/))[^?#]*$/;
const COOKIE_PATH = /^\/[^;?#]*$/;

const list = <T extends TSchema>(item: T, description: string) =>
  withDefault(Type.Array(item, { maxItems: ITEMS_MAX_COUNT, description }), []);

const rules = <P extends Record<string, TSchema>>(properties: P, description: string) =>
  list(closed(properties), `${description} The first rule that matches is used.`);

const flag = (description: string) => withDefault(Type.Boolean({ description }), false);

export const rewriteResponse = defineFilter({
  schema: filterSchema('rewrite-response', "Rewrites the redirects and cookies in a backend's responses.", {
    location: rules(
      {
        from: text('The beginning of a URL or path, or only a scheme such as `http://`. It can contain variables.'),
        to: text('What the client gets in place of `from`. It can contain variables.'),
      },
      'Rules for the URLs in Location, Content-Location and Refresh.',
    ),
    cookiePath: rules(
      {
        from: text('Matches this path and all paths below it. It can contain variables.'),
        to: text('What the client gets in place of `from`. It can contain variables.'),
      },
      'Rules for the Path attribute of cookies.',
    ),
    cookieDomain: rules(
      {
        from: text('Matches this domain, or every domain if it is `*`. Case and a leading dot are ignored.'),
        to: orNull(
          text('What the client gets in place of `from`. It can contain variables. If null, the attribute is removed.'),
        ),
      },
      'Rules for the Domain attribute of cookies.',
    ),
    cookieFlags: rules(
      {
        names: list(text('The name of a cookie.'), 'Matches cookies with these names, or all if the list is empty.'),
        secure: flag('Adds Secure, so browsers send the cookie only over HTTPS.'),
        httpOnly: flag('Adds HttpOnly, so scripts cannot read the cookie.'),
        sameSite: orNull(oneOf(['lax', 'strict', 'none'], 'Sets the SameSite attribute. `none` also adds Secure.')),
      },
      'Rules that add attributes to cookies.',
    ),
  }),
  check({ location, cookiePath, cookieDomain }, path, { errors }) {
    for (const [at, rule] of location.entries()) checkLocation(rule, `${path}.location[${at}]`, errors);
    for (const [at, rule] of cookiePath.entries()) checkCookiePath(rule, `${path}.cookiePath[${at}]`, errors);
    for (const [at, { from, to }] of cookieDomain.entries()) {
      const rulePath = `${path}.cookieDomain[${at}]`;
      if (from !== '*' && !isDomain(from)) errors.add(`${rulePath}.from`, `must be a domain or "*", is "${from}"`);
      if (to === null) continue;
      checkTemplate(to, `${rulePath}.to`, errors);
      if (!isDomain(to.replace(/%\{[^}]*\}/g, 'x')))
        errors.add(`${rulePath}.to`, `must be a domain without a port, is "${to}"`);
    }
  },
});

type Rule = Readonly<Record<'from' | 'to', string>>;

function checkLocation(rule: Rule, path: string, errors: ErrorCollector): void {
  for (const side of ['from', 'to'] as const) {
    checkTemplate(rule[side], `${path}.${side}`, errors);
    if (!URL_PREFIX.test(rule[side]))
      errors.add(
        `${path}.${side}`,
        'must begin with one "/", "http://", "https://" or "%{scheme}://", and have no query',
      );
  }
  if (rule.from.endsWith('://') !== rule.to.endsWith('://'))
    errors.add(path, 'must have only a scheme on both sides or on neither, or the host would become part of the path');
}

function checkCookiePath(rule: Rule, path: string, errors: ErrorCollector): void {
  for (const side of ['from', 'to'] as const) {
    checkTemplate(rule[side], `${path}.${side}`, errors);
    if (!COOKIE_PATH.test(rule[side]))
      errors.add(`${path}.${side}`, 'must be a path that begins with "/"; to add attributes, use cookieFlags');
  }
}

const isDomain = (name: string): boolean => isHostName(name.replace(/^\./, '')) || isIpv4(name);
