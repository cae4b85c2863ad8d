/** Writes the credentials, the sandbox image and the configuration files that the machines start from. */
import { createHash, randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API_SERVICE, API_URL, LAN } from './layout.ts';
import { CNI_DIRECTORY, execute } from './programs.ts';

const PAUSE_IMAGE = 'localhost/pause:1';

const writeJson = (path: string, value: unknown): void => writeFileSync(path, JSON.stringify(value));

/** One self-signed certificate for the API server, and one administrator's token for all components. */
export async function writeCredentials(directory: string): Promise<void> {
  const [key, certificate] = [join(directory, 'api.key'), join(directory, 'api.crt')];
  const request = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kubernetes';
  const names = `subjectAltName=IP:${LAN[0]},IP:${API_SERVICE}`;
  await execute([...request.split(' '), '-addext', names, '-keyout', key, '-out', certificate]);
  // The API server reads the public key for service accounts from this file, but not from the format PKCS #8.
  writeFileSync(key, await execute(['openssl', 'ec', '-in', key]));
  const token = randomBytes(16).toString('hex');
  writeFileSync(join(directory, 'tokens.csv'), `${token},admin,admin,system:masters\n`);
  const kubeconfig = {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    clusters: [{ name: 'test', cluster: { server: API_URL, 'certificate-authority': certificate } }],
    users: [{ name: 'admin', user: { token } }],
  };
  writeFileSync(join(directory, 'kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 });
}

/** Each pod needs a process that only sleeps. The usual image for it is in a registry, so BusyBox replaces it. */
export async function writePauseImage(directory: string): Promise<string> {
  const parts = join(directory, 'pause');
  mkdirSync(parts);
  copyFileSync('/bin/busybox', join(parts, 'sleep'));
  await execute(['tar', '-C', parts, '-cf', join(parts, 'layer.tar'), 'sleep']);
  const digest = createHash('sha256')
    .update(readFileSync(join(parts, 'layer.tar')))
    .digest('hex');
  writeJson(join(parts, 'config.json'), {
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    os: 'linux',
    config: { Cmd: ['/sleep', 'inf'] },
    rootfs: { type: 'layers', diff_ids: [`sha256:${digest}`] },
  });
  writeJson(join(parts, 'manifest.json'), [{ Config: 'config.json', RepoTags: [PAUSE_IMAGE], Layers: ['layer.tar'] }]);
  const archive = join(directory, 'pause.tar');
  await execute(['tar', '-C', parts, '-cf', archive, 'manifest.json', 'config.json', 'layer.tar']);
  return archive;
}

export function writeWorkerFiles(disk: string, podNetworks: readonly string[]): void {
  mkdirSync(join(disk, 'cni'), { recursive: true });
  const ipam = { type: 'host-local', dataDir: '/run/cni', ranges: podNetworks.map((subnet) => [{ subnet }]) };
  writeJson(join(disk, 'cni/pods.conflist'), {
    cniVersion: '1.0.0',
    name: 'pods',
    plugins: [{ type: 'bridge', bridge: 'cni0', isDefaultGateway: true, hairpinMode: true, ipam }],
  });
  writeFileSync(
    join(disk, 'containerd.toml'),
    `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${PAUSE_IMAGE}"
restrict_oom_score_adj = true
disable_hugetlb_controller = true
cni = { bin_dir = "${CNI_DIRECTORY}", conf_dir = "${disk}/cni" }
`,
  );
  writeJson(join(disk, 'kubelet.json'), {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
    resolvConf: '',
    volumePluginDir: join(disk, 'plugins'),
    failSwapOn: false,
    // The machines share the real cgroups and the real disk, so no kubelet may manage or clean up either.
    cgroupDriver: 'cgroupfs',
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'memory.available': '50Mi' },
    localStorageCapacityIsolation: false,
  });
}
