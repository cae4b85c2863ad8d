/** The `redirect` action. */
import Type from 'typebox';
import { closed, oneOf, orNull, sparse, withDefault } from '../language/build.ts';
import { portNumber, text } from '../language/fields.ts';
import { defineAction } from './define.ts';

const STATUSES = [301, 302, 303, 307, 308] as const;

export const redirect = defineAction({
  type: 'redirect',
  level: 1,
  noun: 'a redirect',
  fields: {
    redirect: orNull(
      closed(
        {
          scheme: orNull(
            oneOf(['http', 'https'], 'The scheme to redirect to. If null, the scheme of the request is kept.'),
          ),
          host: orNull(text('The host to redirect to. If null, the host of the request is kept.')),
          path: orNull(text('Replaces the path and the query of the request. If null, both are kept.')),
          status: withDefault(
            oneOf(
              STATUSES,
              '301 and 308 are permanent, so browsers cache them. 307 and 308 keep the method and the body.',
            ),
            308,
          ),
          port: sparse(5, portNumber('The port in the new URL. Set it if the target does not use 80 or 443.')),
          location: sparse(
            5,
            text('The complete URL or path to redirect to, instead of the other fields. It can contain variables.'),
          ),
        },
        'Responds with a redirect instead of forwarding the request.',
      ),
    ),
  },
  explained: {
    scheme: Type.Union([oneOf(['http', 'https']), Type.Null()]),
    host: Type.Union([Type.String(), Type.Null()]),
    path: Type.Union([Type.String(), Type.Null()]),
    status: oneOf(STATUSES),
    port: Type.Optional(Type.Integer()),
    location: Type.Optional(Type.String()),
  },
  conflict: () => 'has both a pool and a redirect; only one can be',
  check(route, routePath, { errors }) {
    if (route.redirect === null) return;
    const path = `${routePath}.redirect`;
    const { scheme, host, path: to, port, location } = route.redirect;
    const hasParts = scheme !== null || host !== null || to !== null || port !== undefined;
    if (location !== undefined) {
      if (hasParts) errors.add(`${path}.location`, 'cannot be combined with scheme, host, port or path');
      if (!/^(\/|(https?|%\{scheme\}):\/\/)/.test(location))
        errors.add(`${path}.location`, 'must begin with "/", "http://", "https://" or "%{scheme}://"');
    } else if (!hasParts) {
      errors.add(path, 'needs a scheme, a host or a path; as it is it would go round in circles');
    }
    if (to !== null && !to.startsWith('/')) errors.add(`${path}.path`, 'must begin with "/"');
  },
  templates: (route) => ({ 'redirect.location': route.redirect?.location }),
  settings: (route) => route.redirect as NonNullable<typeof route.redirect>,
  describe({ status, location, scheme, host, port, path }) {
    const origin = `${scheme ?? '%{scheme}'}://${host ?? '%{host}'}${port === undefined ? '' : `:${port}`}`;
    const isSameOrigin = scheme === null && host === null && port === undefined;
    return `${status} ${location ?? `${isSameOrigin ? '' : origin}${path ?? '%{target}'}`}`;
  },
});
