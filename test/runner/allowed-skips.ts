/** Tests that may be skipped in CI. Any other skip fails the run, because it usually means a failed installation. */

export interface AllowedSkip {
  /** A prefix of `path > suite > title`. */
  readonly prefix: string;
  readonly reason: string;
}

export const ALLOWED_SKIPS: readonly AllowedSkip[] = [
  {
    prefix: 'test/interop/clients.test.ts > Go > ',
    reason: 'needs a Go toolchain, which .ci/run does not install',
  },
  ...[
    'listeners/tls-clients',
    'listeners/tls-sessions',
    'listeners/tls-termination',
    'wire/native-faults',
    'wire/wire',
  ].map((file) => ({
    prefix: `packages/dataplane/src/${file}.test.ts > io_uring > `,
    reason: 'needs io_uring, which the seccomp profiles of containers forbid',
  })),
];
