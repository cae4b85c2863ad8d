/** Overrides `dns.lookup` for selected host names in tests. The addresses can change while a test runs. */
import dns from 'node:dns';
import { isIPv6 } from 'node:net';

type LookupCallback = (error: NodeJS.ErrnoException | null, address?: unknown, family?: number) => void;

const answers = new Map<string, readonly string[]>();
const system = dns.lookup;

/** Sets the addresses of a name; an empty list causes ENOTFOUND. It affects only the calling thread. */
export function resolveName(name: string, addresses: readonly string[]): void {
  answers.set(name, addresses);
  Object.assign(dns, { lookup });
}

export function forgetNames(): void {
  answers.clear();
  Object.assign(dns, { lookup: system });
}

function lookup(name: string, familyOrOptions: number | dns.LookupOptions, done: LookupCallback): void {
  const options = typeof familyOrOptions === 'number' ? { family: familyOrOptions } : familyOrOptions;
  const known = answers.get(name);
  if (known === undefined) {
    system(name, options, done);
    return;
  }
  const all = known.map((address) => ({ address, family: isIPv6(address) ? 6 : 4 }));
  const matching = all.filter(({ family }) => !options.family || options.family === family);
  const [first] = matching;
  setImmediate(() => {
    if (first === undefined)
      done(Object.assign(new Error(`no address for ${name}`), { code: 'ENOTFOUND', syscall: 'getaddrinfo' }));
    else if (options.all === true) done(null, matching);
    else done(null, first.address, first.family);
  });
}
