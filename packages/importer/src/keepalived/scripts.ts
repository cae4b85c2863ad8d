/** Guesses what a check script tests, from its command line and, if it can be read, its text. It is never run. */
import { statSync } from 'node:fs';
import type { Files } from '../input/files.ts';
import { significantLines } from '../input/formats.ts';
import type { ImportContext } from '../translation/context.ts';
import type { Statement } from './parse.ts';
import { testsOf } from './shell.ts';

const SCRIPT_MAX_BYTES = 65_536;
const BALANCER = /haproxy|nginx/i;
const INTERPRETER = /(?:^|\/)(?:(?:ba|da|z|k)?sh|python[\d.]*|perl|ruby|php|sudo|env|timeout|nice)$/;
const DATABASE =
  /mysql|maria|galera|wsrep|clustercheck|postgres|psql|(?<![a-z])(?:pg|db)(?![a-z])|patroni|redis|valkey|keydb|mongo|oracle|primary|leader|replica|slave|read.?only|writable/i;
const DATABASE_PORTS = new Set([1433, 1521, 3306, 5432, 5433, 6379, 6432, 27017]);

export const isDatabasePort = (port: number): boolean => DATABASE_PORTS.has(port);

/** What replaces a tracked check. `advice` is for the report. */
interface Coverage {
  readonly outcome: 'notNeeded' | 'different' | 'unsupported' | 'unsafe';
  readonly advice: string;
}

const COVERED: Coverage = { outcome: 'notNeeded', advice: 'Only ready nodes hold addresses.' };
const NO_SCRIPTS = 'Nodes run no scripts. Make the service a pool with a health check.';
const CHECKS_DATABASE: Coverage = {
  outcome: 'unsafe',
  advice:
    "This seems to check a database, so the instance's addresses were left out: a node could take them to a replica. Add them with a listener whose pool checks the role (docs/health-checks.md).",
};

/** `command` is the `script`, `process` or `file` statement of the block `name`. `addresses` are the virtual ones. */
export function coverageOf(
  command: Statement | undefined,
  name: string,
  addresses: readonly string[],
  { files, draft }: ImportContext,
): Coverage {
  const line = command?.args.join(' ') ?? '';
  const text = command?.keyword === 'script' ? scriptText(line, command.directive.file, files) : '';
  const namesBalancer = BALANCER.test(line) && !DATABASE.test(line);
  if (!namesBalancer && DATABASE.test(`${name} ${line} ${text}`)) return CHECKS_DATABASE;
  if (command?.keyword === 'process' && namesBalancer) return COVERED;
  const tests = testsOf(command?.keyword === 'script' ? text || line : '', addresses);
  const [unserved] = tests.ports.filter(
    (port) => !draft.listeners.some((listener) => listener.protocol !== 'udp' && listener.port === port),
  );
  if (unserved !== undefined && isDatabasePort(unserved)) return CHECKS_DATABASE;
  if (unserved !== undefined)
    return {
      outcome: 'unsupported',
      advice: `No imported listener has port ${unserved}. If the balancer serves it, import its file too. ${NO_SCRIPTS}`,
    };
  const checksBalancer = tests.checksProcess || tests.ports.length > 0;
  if (checksBalancer && tests.other === null) return COVERED;
  if (!checksBalancer && !BALANCER.test(`${name} ${line} ${text}`))
    return { outcome: 'unsupported', advice: NO_SCRIPTS };
  const rest =
    text === '' && !checksBalancer
      ? 'This check could not be read or recognized. Copy its script, and import with --root.'
      : 'The script also does something else, which nodes do not. Review it.';
  return { outcome: 'different', advice: `${COVERED.advice} ${rest}` };
}

/** Returns '' if the command is not a readable script. The script can also be the argument of its interpreter. */
function scriptText(line: string, from: string, files: Files): string {
  const [first = '', ...args] = line.split(/\s+/);
  // After `-c` comes a command line, whose paths need not be scripts.
  const script = args.find((word) => word === '-c' || (/^[^=]*\//.test(word) && !INTERPRETER.test(word)));
  const name = INTERPRETER.test(first) ? (script ?? '') : first;
  const path = files.resolve(name, from);
  const file = name.includes('/') && isSmallFile(path) ? files.read(path) : null;
  return file !== null && 'text' in file && !file.text.includes('\0') ? significantLines(file.text).join('\n') : '';
}

function isSmallFile(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= SCRIPT_MAX_BYTES;
  } catch {
    // Usually, the script was not copied from its machine.
    return false;
  }
}
