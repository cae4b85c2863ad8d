/** Runs `nft` with a timeout, and classifies its errors. */
import { spawn } from 'node:child_process';
import { PROGRAM_TIMEOUT_MS } from './limits.ts';

const STDERR_MAX_CHARS = 1_000;
const REASON_MAX_CHARS = 200;

export interface NftError {
  readonly code: 'missing' | 'forbidden' | 'timeout' | 'rejected';
  /** A description for operators. */
  readonly message: string;
}

export interface NftOptions {
  readonly input?: string;
  readonly onOutput?: (text: string) => void;
  readonly timeoutMs?: number;
}

function exitError(code: number | null, stderr: string): NftError | null {
  if (code === 0) return null;
  if (code === null) return { code: 'timeout', message: 'nft did not finish in time' };
  // nft has the same exit code for every error.
  if (/not permitted/i.test(stderr)) return { code: 'forbidden', message: 'the capability CAP_NET_ADMIN is missing' };
  const reason = stderr.trim().split('\n')[0]?.slice(0, REASON_MAX_CHARS) ?? '';
  return {
    code: 'rejected',
    message: `the kernel rejects the rules; it may be too old or lack nf_tables modules: ${reason}`,
  };
}

/** Runs `nft` with these arguments. Resolves with the error, or with null on success. */
export function runNft(args: readonly string[], options: NftOptions = {}): Promise<NftError | null> {
  const { input = '', onOutput, timeoutMs: timeout = PROGRAM_TIMEOUT_MS } = options;
  const child = spawn('nft', args, { timeout, killSignal: 'SIGKILL', env: { ...process.env, LC_ALL: 'C' } });
  let stderr = '';
  // The streams do not exist if the process has no file descriptors left.
  child.stdout?.setEncoding('utf8').on('data', (text: string) => onOutput?.(text));
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(0, STDERR_MAX_CHARS)));
  child.stdin?.on('error', () => undefined).end(input);
  return new Promise((resolve) => {
    child.on('error', ({ code, message }: NodeJS.ErrnoException) =>
      resolve({
        code: 'missing',
        message: code === 'ENOENT' ? 'the program nft is missing (package nftables)' : message,
      }),
    );
    child.on('close', (code, signal) => {
      // systemd sends SIGTERM to all processes of a stopping service, just when the handover depends on the rules.
      const shouldRepeat = signal === 'SIGTERM' && onOutput === undefined;
      resolve(shouldRepeat ? runNft(args, options) : exitError(code, stderr));
    });
  });
}

/** Runs a script as one transaction. */
export function runNftScript(input: string, timeoutMs = PROGRAM_TIMEOUT_MS): Promise<NftError | null> {
  return runNft(['-f', '-'], { input, timeoutMs });
}
