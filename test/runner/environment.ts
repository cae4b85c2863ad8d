/** Removes the differences between machines that tests are not about. Workers and their children inherit the result. */
import { tmpdir } from 'node:os';

/** The path of a Unix socket has at most 103 bytes on macOS, and tests add up to 60 to the temporary directory. */
const TMPDIR_MAX_BYTES = 40;
const LOOPBACK = 'localhost,127.0.0.1,::1';

export function normalizeEnvironment(): void {
  // Tests check that secrets are private and that programs are not.
  process.umask(0o022);
  if (Buffer.byteLength(tmpdir()) > TMPDIR_MAX_BYTES) process.env['TMPDIR'] = '/tmp';
  // The gRPC client sends even loopback requests to `http_proxy`. `no_proxy` would also affect tests of forward proxies.
  process.env['no_grpc_proxy'] = LOOPBACK;
  // A developer's profile would take precedence over the test credentials for DynamoDB.
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
}
