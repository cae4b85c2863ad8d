/**
 * Runs rclone against an S3 server, whose signatures cover the host, path and headers, and skopeo against a container
 * registry, which builds its upload URLs from the forwarded headers. Neither client retries.
 */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { REPOSITORY } from '../../harness/process.ts';
import { has } from '../tools.ts';
import { Client, outputOf, serve, testScratch } from './programs.ts';
import { runScenario, type Session } from './scenario.ts';

const RCLONE = join(process.env['FLOTILLA_TEST_KUBERNETES'] || join(REPOSITORY, '.tools/kubernetes'), 'bin/rclone');
const LARGE_BYTES = 8 * 2 ** 20;
const SMALL_BYTES = 200_000;
const PIECE_BYTES = 16_384;

/** Feeds a client its input in pieces, so that one upload lasts for a whole session. */
async function slowUpload(client: Client, content: Buffer): Promise<Session> {
  let offset = 0;
  const feed = (bytes: number): Promise<void> =>
    new Promise((resolve) => client.process.stdin.write(content.subarray(offset, (offset += bytes)), () => resolve()));
  // No pipe holds this much, so the client has begun its request when the write completes.
  await feed(LARGE_BYTES / 4);
  return { step: () => feed(PIECE_BYTES), close: () => feed(content.length).then(() => client.finish()) };
}

it('completes the S3 transfers of rclone through a change, a drain and the age limit', async ({ skip }) => {
  skip(!has(RCLONE), 'needs rclone from conda-forge');
  const [port = 0, serverPort = 0] = await freePorts(2);
  const backend = `127.0.0.1:${serverPort}`;
  const scratch = testScratch();
  const remote = `[s3]
type = s3
provider = Rclone
endpoint = https://localhost:${port}
access_key_id = user
secret_access_key = secret
no_check_bucket = true
`;
  const config = `--config=${scratch.file('rclone.conf', remote)}`;
  mkdirSync(join(scratch.directory, 'bucket'));
  await serve(
    RCLONE,
    [config, 'serve', 's3', `--addr=${backend}`, '--auth-key=user,secret', scratch.directory],
    serverPort,
  );

  const open = async (caFile: string): Promise<Session> => {
    // rclone refuses to start if the machine has a CA bundle for the AWS SDK.
    const rclone = ['-u', 'AWS_CA_BUNDLE', RCLONE, config, `--ca-cert=${caFile}`];
    rclone.push('--retries=1', '--low-level-retries=1', '--buffer-size=0');
    const expectObject = async (path: string, content: Buffer): Promise<void> => {
      const downloaded = Buffer.from(await outputOf('env', [...rclone, 'cat', path]), 'latin1');
      expect(hash('sha256', downloaded)).toBe(hash('sha256', content));
    };
    const large = randomBytes(LARGE_BYTES);
    const client = Client.start('env', [...rclone, 'rcat', `--size=${LARGE_BYTES}`, 's3:bucket/large']);
    const upload = await slowUpload(client, large);
    return {
      async step(id) {
        await upload.step(id);
        const [file, path, content] = [join(scratch.directory, id), `s3:bucket/a b+ü%/${id}`, randomBytes(SMALL_BYTES)];
        writeFileSync(file, content);
        await outputOf('env', [...rclone, 'copyto', file, path]);
        await expectObject(path, content);
      },
      close: () => upload.close().then(() => expectObject('s3:bucket/large', large)),
    };
  };
  await runScenario({ front: { port }, backend, connectionsCount: 1, open });
});

/** Writes an image with one random layer in skopeo's format `dir`. */
function writeImage(parent: string, bytes: number): { directory: string; layer: Buffer } {
  const directory = mkdtempSync(join(parent, 'image-'));
  const blob = (type: string, data: Buffer): object => {
    const digest = hash('sha256', data);
    writeFileSync(join(directory, digest), data);
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${digest}`, size: data.length };
  };
  const content = randomBytes(bytes);
  const layer = gzipSync(content, { level: 0 });
  const rootfs = { type: 'layers', diff_ids: [`sha256:${hash('sha256', content)}`] };
  const config = blob('config.v1+json', Buffer.from(JSON.stringify({ architecture: 'amd64', os: 'linux', rootfs })));
  const manifest = { schemaVersion: 2, config, layers: [blob('layer.v1.tar+gzip', layer)] };
  writeFileSync(join(directory, 'manifest.json'), JSON.stringify(manifest));
  return { directory, layer };
}

it('pushes and pulls images with skopeo through a change, a drain and the age limit', async ({ skip }) => {
  skip(!has('docker-registry') || !has('skopeo'), 'needs docker-registry and skopeo');
  const [port = 0, serverPort = 0] = await freePorts(2);
  const backend = `127.0.0.1:${serverPort}`;
  const scratch = testScratch();
  const storage = { filesystem: { rootdirectory: scratch.directory } };
  const settings = JSON.stringify({ version: '0.1', storage, http: { addr: backend } });
  await serve('docker-registry', ['serve', scratch.file('registry.yaml', settings)], serverPort);
  const remote = (tag: string): string => `docker://localhost:${port}/app:${tag}`;

  const open = async (caFile: string): Promise<Session> => {
    const copy = ['--insecure-policy', 'copy', '--quiet', '--preserve-digests'];
    copy.push(`--src-cert-dir=${dirname(caFile)}`, `--dest-cert-dir=${dirname(caFile)}`);
    const expectImage = async (tag: string, layer: Buffer): Promise<void> => {
      const pulled = mkdtempSync(join(scratch.directory, 'pulled-'));
      await outputOf('skopeo', [...copy, remote(tag), `dir:${pulled}`]);
      expect(readFileSync(join(pulled, hash('sha256', layer))).equals(layer)).toBe(true);
    };
    const large = writeImage(scratch.directory, LARGE_BYTES);
    const layerFile = join(large.directory, hash('sha256', large.layer));
    rmSync(layerFile);
    symlinkSync('/dev/stdin', layerFile);
    // Node.js gives a child a socket as its input, but only a pipe can be opened by its path.
    const piped = ['-c', 'exec "$0" "$@" < <(cat)', 'skopeo', ...copy, `dir:${large.directory}`, remote('large')];
    const upload = await slowUpload(Client.start('bash', piped), large.layer);
    return {
      async step(id) {
        await upload.step(id);
        const { directory, layer } = writeImage(scratch.directory, SMALL_BYTES);
        await outputOf('skopeo', [...copy, `dir:${directory}`, remote(id)]);
        await expectImage(id, layer);
      },
      close: () => upload.close().then(() => expectImage('large', large.layer)),
    };
  };
  await runScenario({ front: { port }, backend, connectionsCount: 1, open });
});
