/**
 * Kubernetes objects and Docker containers that make the translators look up every annotation and label. An annotation
 * is listed here only if others are looked up just when it is set.
 */
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';

interface Manifest {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly annotations?: object;
    readonly labels?: object;
  };
  readonly [field: string]: unknown;
}

const CONTROLLER = 'flotilla.dev/controller';
const namespace = 'shop';

const INGRESS_ANNOTATIONS = {
  affinity: 'cookie',
  'auth-type': 'basic',
  'auth-secret': 'users',
  'auth-url': 'http://app.shop.svc.cluster.local/check',
  'limit-rps': '10',
};
const CLIENT_CA_ANNOTATIONS = { 'nginx.ingress.kubernetes.io/auth-tls-secret': 'shop/clients' };
const SHARING_ANNOTATIONS = {
  'flotilla.dev/shared-address': 'office',
  'flotilla.dev/shared-address-namespaces': 'mail,chat',
};

export function sampleObjects(): Manifest[] {
  const ports = [{ name: 'web', port: 80, nodePort: 30_080 }];
  const data = { 'tls.crt': btoa(CERTIFICATE_ONE.certPem), 'tls.key': btoa(CERTIFICATE_ONE.keyPem) };
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'app', port: { number: 80 } } } }];
  const annotations = Object.fromEntries(
    Object.entries(INGRESS_ANNOTATIONS).map(([name, value]) => [`nginx.ingress.kubernetes.io/${name}`, value]),
  );
  return [
    {
      kind: 'Node',
      metadata: { name: 'worker' },
      status: { addresses: [{ type: 'InternalIP', address: '10.0.0.1' }] },
    },
    {
      kind: 'EndpointSlice',
      metadata: { name: 'app', namespace, labels: { 'kubernetes.io/service-name': 'app' } },
      addressType: 'IPv4',
      ports: [{ name: 'web', port: 80 }],
      endpoints: [{ addresses: ['10.1.0.1'], nodeName: 'worker' }],
    },
    { kind: 'Secret', metadata: { name: 'site', namespace }, type: 'kubernetes.io/tls', data },
    { kind: 'Secret', metadata: { name: 'users', namespace }, data: { auth: btoa('alice:hash') } },
    { kind: 'Service', metadata: { name: 'app', namespace }, spec: { ports } },
    {
      kind: 'Service',
      metadata: { name: 'database', namespace, annotations: { 'flotilla.dev/targets': 'node-ports' } },
      spec: { type: 'LoadBalancer', loadBalancerClass: CONTROLLER, ipFamilies: ['IPv4', 'IPv6'], ports },
    },
    // The namespaces that may share an address are looked up only if Services of two namespaces ask for it.
    ...['mail', 'chat'].map((name, at) => ({
      kind: 'Service',
      metadata: { name, namespace: name, annotations: SHARING_ANNOTATIONS },
      spec: { type: 'LoadBalancer', loadBalancerClass: CONTROLLER, ports: [{ name: 'web', port: 8_000 + at }] },
    })),
    { kind: 'IngressClass', metadata: { name: 'flotilla' }, spec: { controller: CONTROLLER } },
    { kind: 'Ingress', metadata: { name: 'without-class', namespace }, spec: {} },
    {
      kind: 'Ingress',
      metadata: { name: 'site', namespace, annotations },
      spec: {
        ingressClassName: 'flotilla',
        tls: [{ hosts: ['shop.test'], secretName: 'site' }],
        rules: [{ host: 'shop.test', http: { paths } }],
      },
    },
    { kind: 'Secret', metadata: { name: 'clients', namespace }, data: { 'ca.crt': data['tls.crt'] } },
    {
      kind: 'Ingress',
      metadata: { name: 'staff', namespace, annotations: CLIENT_CA_ANNOTATIONS },
      spec: { ingressClassName: 'flotilla', rules: [{ host: 'staff.test', http: { paths } }] },
    },
    { kind: 'GatewayClass', metadata: { name: 'flotilla' }, spec: { controllerName: CONTROLLER } },
    {
      kind: 'Gateway',
      metadata: { name: 'main', namespace },
      spec: {
        gatewayClassName: 'flotilla',
        listeners: [
          { name: 'http', port: 80, protocol: 'HTTP' },
          { name: 'https', port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'site' }] } },
        ],
      },
    },
    {
      kind: 'HTTPRoute',
      metadata: { name: 'site', namespace },
      spec: { parentRefs: [{ name: 'main' }], rules: [{ backendRefs: [{ name: 'app', port: 80 }] }] },
    },
  ];
}

export function sampleContainers() {
  const container = (name: string, labels: object) => ({
    Id: name,
    Names: [`/${name}`],
    Created: 1,
    State: 'running',
    Status: 'Up 2 minutes',
    Labels: { 'flotilla.enable': 'true', ...labels },
    Ports: [{ PrivatePort: 80, Type: 'tcp' }],
    NetworkSettings: { Networks: { front: { IPAddress: '172.18.0.2' } } },
  });
  return [
    container('plain', { 'flotilla.host': 'plain.test' }),
    container('composed', {
      'com.docker.compose.project': 'shop',
      'com.docker.compose.service': 'cart',
      'com.docker.compose.oneoff': 'False',
    }),
    container('complete', {
      'flotilla.pool': 'api',
      'flotilla.port': '8080',
      'flotilla.network': 'front',
      'flotilla.weight': '7',
      'flotilla.health': '/ready',
      'flotilla.host': 'api.test',
      'flotilla.path': '/v1',
      'flotilla.listener': 'secure',
    }),
  ];
}
