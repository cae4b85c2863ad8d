/** Translates the annotations for basic authentication and for authentication servers. */
import { type Resource, resourceName } from '@flotilla/controlplane/provider';
import { isRemote } from '../remote-host.ts';
import type { Objects } from '../translator.ts';
import { type Annotations, Refusal } from './annotations.ts';
import { urlTemplate } from './templates.ts';
import type { Filter } from './types.ts';
import type { Secret } from '../secret.ts';

/** The default of nginx. */
const SERVER_TIMEOUT_MS = 60_000;
const AUTH_URL =
  /^(https?|\$scheme):\/\/(\$(?:best_)?(?:http_)?host|[\w.-]+|\[[\da-f:]+\])(?::(\d{1,5}))?(\/[^#$]*)?$/i;

export interface BasicAuth {
  readonly secretName: string;
  /** Whether the keys of the Secret are user names. Otherwise its key `auth` holds an htpasswd file. */
  readonly isMap: boolean;
  readonly filter: Extract<Filter, { readonly type: 'basic-auth' }>;
}

export interface AuthServer {
  /** Null if the server is behind a path of the requested host. */
  readonly host: string | null;
  /** Whether the host was written with a dot at its end, which prevents its completion by search domains. */
  readonly isAbsolute: boolean;
  readonly port: number;
  readonly usesTls: boolean;
  readonly filter: Omit<Extract<Filter, { readonly type: 'forward-auth' }>, 'pool'>;
}

export function basicAuthOf(annotations: Annotations, namespace: string): BasicAuth | null {
  const [type, reference] = [annotations.text('auth-type'), annotations.text('auth-secret')];
  if (type === undefined && reference === undefined) return null;
  if (type !== 'basic') throw new Refusal('auth-type must be basic');
  const secretName =
    reference?.startsWith(`${namespace}/`) === true ? reference.slice(namespace.length + 1) : reference;
  if (secretName === undefined || secretName.includes('/'))
    throw new Refusal(`auth-secret must name a Secret in the namespace ${namespace}`);
  const format = annotations.text('auth-secret-type') ?? 'auth-file';
  if (format !== 'auth-file' && format !== 'auth-map')
    throw new Refusal('auth-secret-type must be auth-file or auth-map');
  const realm = annotations.text('auth-realm') ?? '';
  const users = resourceName('ingress', namespace, secretName, format);
  const filter = { type: 'basic-auth', users, userHeader: null, ...(realm === '' ? {} : { realm }) } as const;
  return { secretName, isMap: format === 'auth-map', filter };
}

/** Returns the list of users as a resource. */
export function usersOf(objects: Objects, namespace: string, { secretName, isMap, filter }: BasicAuth): Resource {
  const object = `Secret ${namespace}/${secretName}`;
  const data = objects.get<Secret>('Secret', namespace, secretName)?.data ?? {};
  const decode = (key: string): string => Buffer.from(data[key] ?? '', 'base64').toString();
  const lines = isMap ? Object.keys(data).map((user) => `${user}:${decode(user).trim()}`) : [decode('auth')];
  const value = lines.join('\n');
  if (!value.includes(':'))
    throw new Refusal(`${object} does not exist, or has no users${isMap ? '' : ' in its key "auth"'}`);
  return { kind: 'secret', name: filter.users, object, value: { value } };
}

export function authServerOf(annotations: Annotations): AuthServer | null {
  const url = annotations.text('auth-url');
  if (url === undefined) return null;
  const [, scheme, authority = '', port, path = '/'] = AUTH_URL.exec(url) ?? [];
  // In nginx, `$host` has no port. A client could otherwise add one to avoid the server's rules for its host name.
  const ownHost = authority === '$host' ? '%{host}' : '%{authority}';
  const host = authority.startsWith('$') ? null : authority.toLowerCase().replace(/\.$/, '');
  if (scheme === undefined || (host !== null && scheme === '$scheme') || Number(port) > 65_535 || Number(port) === 0)
    throw new Refusal('auth-url must be an http or https URL. The only variable that it can have is $host');
  if (host !== null && !isRemote(host))
    throw new Refusal('auth-url must name a Service or another machine, not a loopback or link-local address');
  if ((annotations.text('auth-method') ?? 'GET').toUpperCase() !== 'GET') throw new Refusal('auth-method must be GET');
  const usesTls = scheme.toLowerCase() === 'https';
  const filter = {
    type: 'forward-auth',
    path: urlTemplate('auth-url', path),
    host: host === null ? ownHost : `${host}${port === undefined ? '' : `:${port}`}`,
    copyHeaders: annotations.list('auth-response-headers') ?? [],
    signInUrl: signInUrl(annotations),
    sendOriginalUrl: true,
    timeoutMs: SERVER_TIMEOUT_MS,
  } as const;
  return { host, isAbsolute: authority.endsWith('.'), port: Number(port ?? (usesTls ? 443 : 80)), usesTls, filter };
}

function signInUrl(annotations: Annotations): string | null {
  const url = annotations.text('auth-signin') ?? '';
  const parameter = encodeURIComponent(annotations.text('auth-signin-redirect-param') ?? 'rd');
  if (url === '') return null;
  const template = urlTemplate('auth-signin', url);
  if (url.includes(`?${parameter}=`) || url.includes(`&${parameter}=`)) return template;
  return `${template}${url.includes('?') ? '&' : '?'}${parameter}=%{scheme}://%{authority}%{target}`;
}
