/**
 * `flotilla backend-setup`: prepares a backend for direct server return with the kernel engine. The backend gets the
 * virtual addresses on its loopback interface, so that it accepts their packets, but must not announce them with ARP.
 */
import { spawnSync } from 'node:child_process';
import { type Command, InvalidArgumentError } from 'commander';
import { canonicalIp, EXIT, isIpv6 } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { LOCAL_READ } from '../../client/index.ts';
import { apiCommand, apiContext } from '../../command-base/index.ts';
import { type OutputFormat, remark, showDone } from '../../output/index.ts';

/** Applied before the addresses are added. Otherwise the backend would briefly answer ARP requests for them. */
const SETTINGS = [
  ['net.ipv4.conf.all.arp_ignore=1', 'reply to ARP only for addresses of the receiving interface'],
  ['net.ipv4.conf.all.arp_announce=2', 'never use a virtual address as the source of ARP requests'],
  ['net.ipv4.tcp_mtu_probing=1', 'probe the path MTU, because ICMP errors go to the balancers'],
] as const;

interface SetupOptions {
  readonly apply?: boolean;
  readonly output: OutputFormat;
}

export function backendSetupCommand(): Command {
  return apiCommand('backend-setup', 'Print or run the commands that prepare a backend for the kernel engine')
    .argument('[address...]', 'virtual addresses (default: all virtual addresses of the cluster)', addAddress)
    .option('--apply', 'run the commands on this machine (requires root)')
    .action(async (given: readonly string[], { apply, output }: SetupOptions, command: Command) => {
      const addresses = given.length > 0 ? given : await clusterAddresses(command);
      const result = { addresses, commands: script(addresses), applied: apply === true };
      if (apply !== true) {
        showDone(output, result.commands.join('\n'), result);
        remark('Run this as root on each backend, and again after every reboot.');
        return;
      }
      const { status } = spawnSync('sh', ['-ec', result.commands.join('\n')], { stdio: 'inherit' });
      if (status !== 0) throw new CliError(EXIT.failure, 'setup did not complete; run this command as root');
      showDone(output, `this machine now accepts traffic for ${addresses.join(', ')}`, result);
    })
    .examples('backend-setup', 'backend-setup --apply 10.0.0.100');
}

function addAddress(text: string, before: readonly string[] = []): string[] {
  const ip = canonicalIp(text.split('/')[0] ?? '');
  if (ip === null) throw new InvalidArgumentError('must be an IP address');
  return [...before, ip];
}

async function clusterAddresses(command: Command): Promise<string[]> {
  const { client } = apiContext(command);
  const { addresses } = await client.get('GET /v1/steering', { query: LOCAL_READ });
  if (addresses.length === 0) throw new CliError(EXIT.failure, 'the cluster has no virtual addresses');
  return addresses.map(({ address }) => address.split('/')[0] ?? '');
}

function script(addresses: readonly string[]): string[] {
  const settings = SETTINGS.map(([setting, comment]) => `sysctl -qw ${setting}  # ${comment}`);
  return [...settings, ...addresses.map((ip) => `ip addr replace ${ip}/${isIpv6(ip) ? 128 : 32} dev lo`)];
}
