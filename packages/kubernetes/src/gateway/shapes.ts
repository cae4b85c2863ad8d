/** Lists the fields and values of Gateway API v1.7 that Flotilla translates, and those that are safe to ignore. */
import { fields } from '../known-fields.ts';

const REFERENCE = fields('group', 'kind', 'namespace', 'name');
const MATCH_TYPES = ['Exact', 'RegularExpression'];

export const GATEWAY_CLASS = { ...fields('controllerName', 'description'), parametersRef: REFERENCE };

/** An empty `routability` leaves the choice to the implementation. Any other limits who may reach the address. */
export const ADDRESS = { ...fields('type', 'value'), routability: [''] };

/** Any `validation` keeps a listener from being accepted. */
const FRONTEND_TLS = fields('validation');

/** Addresses and listeners are checked separately. */
export const GATEWAY = {
  ...fields('gatewayClassName', 'addresses', 'listeners'),
  // Ignoring these attaches fewer listeners and routes.
  ...fields('allowedListeners', 'defaultScope'),
  // Flotilla creates no objects that could get the labels and annotations.
  infrastructure: { ...fields('labels', 'annotations'), parametersRef: REFERENCE },
  tls: {
    frontend: { default: FRONTEND_TLS, perPort: { ...fields('port'), tls: FRONTEND_TLS } },
    // A backend that requires this certificate refuses the connection.
    backend: fields('clientCertificateRef'),
  },
};

export const LISTENER = {
  ...fields('name', 'port', 'protocol', 'hostname'),
  tls: { ...fields('options'), mode: ['Terminate', 'Passthrough'], certificateRefs: REFERENCE },
  allowedRoutes: {
    kinds: fields('group', 'kind'),
    namespaces: {
      from: ['All', 'Same', 'Selector'],
      selector: {
        ...fields('matchLabels'),
        matchExpressions: { ...fields('key', 'values'), operator: ['In', 'NotIn', 'Exists', 'DoesNotExist'] },
      },
    },
  },
};

/** Parents and rules are checked separately. Ignoring `useDefaultGateways` attaches the route to fewer Gateways. */
export const ROUTE = fields('parentRefs', 'hostnames', 'rules', 'useDefaultGateways');
export const PARENT = { ...REFERENCE, ...fields('sectionName', 'port') };

export const PATH_MATCH = { ...fields('value'), type: [...MATCH_TYPES, 'PathPrefix'] };
export const VALUE_MATCH = { ...fields('name', 'value'), type: MATCH_TYPES };
export const METHOD_MATCH = { ...fields('service', 'method'), type: MATCH_TYPES };
export const HTTP_MATCH = { ...fields('method'), path: PATH_MATCH, headers: VALUE_MATCH, queryParams: VALUE_MATCH };
export const GRPC_MATCH = { method: METHOD_MATCH, headers: VALUE_MATCH };

const HEADER_MODIFIER = { ...fields('remove'), set: fields('name', 'value'), add: fields('name', 'value') };
const PATH_MODIFIER = {
  ...fields('replaceFullPath', 'replacePrefixMatch'),
  type: ['ReplaceFullPath', 'ReplacePrefixMatch'],
};
/** `filtersOf` checks the type. */
const FILTER = {
  ...fields('type'),
  requestHeaderModifier: HEADER_MODIFIER,
  responseHeaderModifier: HEADER_MODIFIER,
  requestRedirect: { ...fields('hostname', 'port', 'statusCode'), scheme: ['http', 'https'], path: PATH_MODIFIER },
  urlRewrite: { ...fields('hostname'), path: PATH_MODIFIER },
  requestMirror: {
    ...fields('percent'),
    backendRef: { ...REFERENCE, ...fields('port') },
    fraction: fields('numerator', 'denominator'),
  },
  cors: fields('allowOrigins', 'allowMethods', 'allowHeaders', 'exposeHeaders', 'allowCredentials', 'maxAge'),
  extensionRef: fields('group', 'kind', 'name'),
};
const BACKEND = { ...REFERENCE, ...fields('port', 'weight') };

export const TLS_RULE = { ...fields('name'), backendRefs: BACKEND };

/** The rule of an HTTPRoute or GRPCRoute. Matches are checked separately. `sessionPersistence` only selects a pod. */
export const RULE = {
  ...fields('name', 'matches', 'sessionPersistence'),
  filters: FILTER,
  backendRefs: { ...BACKEND, filters: FILTER },
  timeouts: fields('request', 'backendRequest'),
  retry: fields('attempts', 'codes', 'backoff'),
};

export const REFERENCE_GRANT = { from: fields('group', 'kind', 'namespace'), to: fields('group', 'kind', 'name') };

export const BACKEND_TLS_POLICY = {
  ...fields('options'),
  targetRefs: fields('group', 'kind', 'name', 'sectionName'),
  validation: {
    ...fields('hostname'),
    wellKnownCACertificates: ['System', ''],
    caCertificateRefs: fields('group', 'kind', 'name'),
    subjectAltNames: { ...fields('hostname', 'uri'), type: ['Hostname', 'URI'] },
  },
};
