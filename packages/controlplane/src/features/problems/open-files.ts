/** Reports a process that is about to run out of file descriptors. The proxy threads leave a reserve, so something else has used it. */
import { readdirSync, readFileSync } from 'node:fs';
import type { Finding } from '../../node/finding.ts';
import { Memo } from './memo.ts';

const EVERY_MS = 15_000;
const USED_RATIO = 0.95;

const exhaustion = new Memo(isExhausted);

export function openFilesFindings(subject: string): Finding[] {
  if (!exhaustion.get(EVERY_MS)) return [];
  const summary = `Node ${subject} uses nearly all of its open files; raise LimitNOFILE in the systemd unit, or ulimit -n`;
  return [{ code: 'node-overloaded', subject, summary, severity: 'warning', effect: 'It may refuse clients.' }];
}

function isExhausted(): boolean {
  const read = (file: string, pattern: RegExp): number => Number(pattern.exec(readFileSync(file, 'utf8'))?.[1]);
  try {
    const threshold = USED_RATIO * read('/proc/self/limits', /^Max open files +(\d+)/m);
    // Listing many descriptors is slow, and the size of their table is an upper bound.
    return (
      read('/proc/self/status', /^FDSize:\s+(\d+)/m) >= threshold && readdirSync('/proc/self/fd').length >= threshold
    );
  } catch (error) {
    // Other systems than Linux lack these files.
    return (error as NodeJS.ErrnoException).code === 'EMFILE';
  }
}
