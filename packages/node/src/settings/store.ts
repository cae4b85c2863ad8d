/** Parses the settings of the external store. */
import type { HostPort } from '@flotilla/shared';
import { isLoopback, parseEndpoint } from './addresses.ts';
import type { StoreSettings } from './types.ts';
import type { Reader } from './reader.ts';

const ETCD_PORT = 2379;
const TABLE = /^[A-Za-z0-9_.-]{3,255}$/;
const EXAMPLES = 'etcd://db1:2379,db2:2379/flotilla or dynamodb://flotilla?region=eu-central-1';

export function readStore(reader: Reader, clusterName: string): StoreSettings | null {
  const text = reader.text('store');
  const password = reader.secret('storePassword', 'storePasswordFile');
  if (text === null) return null;
  const [, scheme = '', rest = ''] = /^(\w+):\/\/(.+)$/s.exec(text) ?? [];
  // The URL may contain a password, so do not include it in the error.
  if (rest.includes('@')) {
    reader.report('store', 'must not contain a user name or password; use storeUser and storePasswordFile');
    return null;
  }
  if (scheme === 'dynamodb') return readDynamo(reader, rest, clusterName);
  if (scheme === 'etcd' || scheme === 'etcds')
    return readEtcd(reader, { rest, clusterName, password, isSecure: scheme === 'etcds' });
  reader.report('store', `"${text}" is not the address of a database, such as ${EXAMPLES}`);
  return null;
}

function readEtcd(
  reader: Reader,
  given: {
    readonly rest: string;
    readonly clusterName: string;
    readonly password: string | null;
    readonly isSecure: boolean;
  },
): StoreSettings {
  const { clusterName, password, isSecure } = given;
  const [rest = '', query = ''] = given.rest.split('?', 2);
  const { compact, ...others } = Object.fromEntries(new URLSearchParams(query)) as Record<string, string>;
  if (compact !== undefined && !['on', 'off'].includes(compact))
    reader.report('store', `compact=${compact} must be compact=on or compact=off`);
  for (const name of Object.keys(others)) reader.report('store', `has no parameter ${name}, only compact`);
  const slash = rest.indexOf('/');
  const hosts = (slash < 0 ? rest : rest.slice(0, slash)).split(',');
  const path = slash < 0 ? '' : rest.slice(slash).replace(/\/+$/, '');
  const endpoints = hosts.flatMap((host): HostPort[] => {
    const address = parseEndpoint(host) ?? parseEndpoint(`${host}:${ETCD_PORT}`);
    if (address === null) reader.report('store', `"${host}" is not HOST or HOST:PORT`);
    return address === null ? [] : [address];
  });
  const [caPem, certPem, keyPem] = [reader.file('storeTlsCa'), reader.file('storeTlsCert'), reader.file('storeTlsKey')];
  if ((certPem === null) !== (keyPem === null)) reader.report('storeTlsCert', 'must be set together with storeTlsKey');
  const hasTls = isSecure || caPem !== null || certPem !== null;
  const name = reader.text('storeUser');
  if (name !== null && password === null) reader.report('storeUser', 'needs storePasswordFile');
  if (name !== null && !hasTls && !endpoints.every(({ host }) => isLoopback(host)))
    reader.report('store', 'would send the password without encryption; use etcds://');
  return {
    kind: 'etcd',
    endpoints,
    prefix: `${path === '' ? `/flotilla/${clusterName}` : path}/`,
    tls: hasTls ? { caPem, certPem, keyPem } : null,
    user: name === null ? null : { name, password: password ?? '' },
    ...(compact === undefined ? {} : { keepsHistory: compact === 'off' }),
  };
}

function readDynamo(reader: Reader, rest: string, clusterName: string): StoreSettings {
  const [table = '', query = ''] = rest.split('?', 2);
  const given = new URLSearchParams(query);
  const {
    region = null,
    endpoint = null,
    prefix = clusterName,
    ...others
  } = Object.fromEntries(given) as Record<string, string | undefined>;
  if (!TABLE.test(table.replace(/\/$/, ''))) reader.report('store', `"${table}" is not the name of a DynamoDB table`);
  for (const name of Object.keys(others))
    reader.report('store', `has no parameter ${name}: region, endpoint or prefix`);
  if (endpoint !== null && !/^https?:$/.test(URL.parse(endpoint)?.protocol ?? ''))
    reader.report(
      'store',
      `the endpoint "${endpoint}" is not a URL such as https://dynamodb.eu-central-1.amazonaws.com`,
    );
  return { kind: 'dynamodb', table: table.replace(/\/$/, ''), prefix, region, endpoint };
}
