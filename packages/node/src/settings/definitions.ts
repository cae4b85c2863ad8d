/**
 * The settings of one node: the single table from which the keys of `flotilla.yaml`, the environment variables, the flags
 * and the help are derived. What a value must look like is in `resolve.ts`.
 */

interface SettingDefinition {
  /** Shown in help in place of the value; absent for switches. */
  readonly value?: string;
  readonly help: string;
}

/** Key in `flotilla.yaml` → what it is. `nodeId` is also FLOTILLA_NODE_ID and --node-id. */
export const SETTINGS = {
  nodeId: { value: 'ID', help: 'name of this node, unique in the cluster (required)' },
  clusterName: {
    value: 'NAME',
    help: 'name of the cluster; nodes with another cluster name are rejected (default flotilla)',
  },
  dataDir: { value: 'DIR', help: 'data directory (default .flotilla/ID)' },
  apiListen: { value: 'HOST:PORT', help: 'address of the API (default 127.0.0.1:7400)' },
  apiAdvertise: { value: 'HOST:PORT', help: 'API address that other nodes use (default: apiListen)' },
  raftListen: { value: 'HOST:PORT', help: 'address for Raft traffic between nodes (default 127.0.0.1:7500)' },
  raftAdvertise: {
    value: 'HOST:PORT',
    help: 'Raft address that other nodes use (default: from peers, otherwise raftListen)',
  },
  peers: { value: 'LIST', help: 'initial members of a new cluster, including this node: n1=host:7500,n2=host:7500' },
  join: { value: 'HOST:PORT', help: 'API address of any member of an existing cluster; use it instead of peers' },
  store: {
    value: 'URL',
    help: 'keep the log in a database instead of on the nodes: etcd://HOST:2379,HOST:2379/PREFIX (etcds:// with TLS) or dynamodb://TABLE?region=REGION',
  },
  storeUser: { value: 'NAME', help: 'user of etcd (default: the common name of storeTlsCert, if there is one)' },
  storePassword: { value: 'PASSWORD', help: 'password of that user; as a flag, every local user can read it' },
  storePasswordFile: { value: 'FILE', help: 'file with the password' },
  storeTlsCa: { value: 'FILE', help: 'PEM file: CA of etcd (default: the authorities that Node.js trusts)' },
  storeTlsCert: { value: 'FILE', help: 'PEM file: client certificate for etcd' },
  storeTlsKey: { value: 'FILE', help: 'PEM file: key of that certificate' },
  forgetAfterMs: {
    value: 'MS',
    help: 'with store: remove members that are away for longer, in ms; 0: never (default 3600000)',
  },
  bindAddress: {
    value: 'ADDRESS',
    help: 'address on which listeners without addresses accept connections (default 0.0.0.0)',
  },
  portOffset: {
    value: 'N',
    help: 'number added to all listener ports, to run several nodes on one machine (default 0)',
  },
  publicAddresses: {
    value: 'LIST',
    help: 'IP addresses that clients use for this node, for DNS (default: bindAddress, or the address that other nodes use)',
  },
  addressHook: { value: 'COMMAND', help: 'shell command that runs when this node gains or loses a virtual address' },
  zone: { value: 'NAME', help: 'zone of this node; it prefers backends with the same zone tag' },
  proxyThreads: {
    value: 'N',
    help: 'number of threads that handle traffic (default: number of cores minus one, at least 1; always 1 on macOS)',
  },
  warmUpMs: {
    value: 'MS',
    help: 'time that a new node spends at most to warm up before it serves, in ms; 0 saves the CPU (default 1500)',
  },
  witness: {
    help: 'only vote: carry no traffic, check no backends and hold no addresses; for a third machine beside two nodes',
  },
  apiTokens: {
    value: 'LIST',
    help: 'API tokens: admin:TOKEN,operator:TOKEN,viewer:TOKEN. admin@alice:TOKEN adds a name for the audit trail; admin:sha256:HEX stores only a hash',
  },
  apiTokensFile: { value: 'FILE', help: 'file with API tokens, one per line, # for comments; reloaded on SIGHUP' },
  joinToken: { value: 'TOKEN', help: 'admin token used to join a cluster (default: the first of apiTokens)' },
  tlsCa: { value: 'FILE', help: 'PEM file for mutual TLS between nodes: CA of all nodes; reloaded on SIGHUP' },
  tlsCert: { value: 'FILE', help: 'PEM file: certificate of this node; reloaded on SIGHUP' },
  tlsKey: { value: 'FILE', help: 'PEM file: key of this node; reloaded on SIGHUP' },
  apiTlsCert: { value: 'FILE', help: 'PEM file: certificate of the API; reloaded on SIGHUP' },
  apiTlsKey: { value: 'FILE', help: 'PEM file: key of the API; reloaded on SIGHUP' },
  apiTlsCa: { value: 'FILE', help: 'PEM file: CA of the API certificates of all nodes (default: tlsCa)' },
  key: {
    value: 'KEY',
    help: 'key that encrypts stored private keys: 32 bytes as base64 or hex, the same on all nodes',
  },
  keyFile: {
    value: 'FILE',
    help: 'file with such keys, one per line, newest first; created by: flotilla certs key FILE',
  },
  clusterSecret: {
    value: 'SECRET',
    help: 'secret with which nodes authenticate each other without TLS; as a flag, every local user can read it',
  },
  clusterSecretFile: {
    value: 'FILE',
    help: 'file with the cluster secret; create it with: openssl rand -base64 32 > FILE',
  },
  logLevel: { value: 'LEVEL', help: 'trace, debug, info, warn, error or silent (default info)' },
  otlpEndpoint: {
    value: 'URL',
    help: 'where to send spans of sampled requests with OTLP over HTTP, e.g. http://127.0.0.1:4318 (default: nowhere)',
  },
  initialConfig: {
    value: 'FILE',
    help: 'configuration file (YAML or JSON) for a new cluster; ignored once the cluster has a configuration',
  },
  drainMs: { value: 'MS', help: 'time for open requests to finish when the node stops, in ms (default 4000)' },
  snapshotEvery: {
    value: 'N',
    help: 'for tests: number of log entries between snapshots, 50 to 20000 (default 20000)',
  },
  pidFile: { value: 'FILE', help: 'file for the process id' },
  insecure: { help: 'allow access from other machines without API tokens and without authentication between nodes' },
  stopOnStdinClose: { help: 'stop when standard input closes; for programs that start nodes' },
} as const satisfies Record<string, SettingDefinition>;

export type SettingKey = keyof typeof SETTINGS;

export const SETTING_KEYS = Object.keys(SETTINGS) as SettingKey[];

const words = (key: string): string[] => key.split(/(?=[A-Z])/).map((word) => word.toLowerCase());

/** `apiTlsCert` → `FLOTILLA_API_TLS_CERT`. */
export const environmentName = (key: SettingKey): string => `FLOTILLA_${words(key).join('_').toUpperCase()}`;

/** `apiTlsCert` → `--api-tls-cert`. */
export const flagName = (key: SettingKey): string => `--${words(key).join('-')}`;

/** Whether it is given without a value. */
export const isSwitch = (key: SettingKey): boolean => !('value' in SETTINGS[key]);
