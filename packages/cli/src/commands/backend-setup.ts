/**
 * `flotilla backend-setup`: what a backend needs that the kernel engine sends connections to. It has the virtual addresses on its
 * loopback interface, so that it takes their packets and answers clients itself, and keeps that from its neighbours.
 */
import { spawnSync } from 'node:child_process';
import { type Command, InvalidArgumentError } from 'commander';
import { EXIT, canonicalIp, isIpv6 } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { examples } from '../invocation.ts';
import { remark } from '../output/terminal.ts';
import { apiCommand, apiContext, show } from './api-command.ts';

/** In this order: a machine that has an address before it knows to be silent about it would draw clients to itself. */
const SETTINGS = [
  ['net.ipv4.conf.all.arp_ignore=1', 'answer ARP only for addresses of the interface that is asked'],
  ['net.ipv4.conf.all.arp_announce=2', 'and never name the others in own questions'],
  ['net.ipv4.tcp_mtu_probing=1', 'find the packet size without ICMP messages, which balancers get instead'],
] as const;

export function registerBackendSetup(program: Command): void {
  program.addCommand(
    apiCommand('backend-setup', 'Show or run the commands that a backend of the kernel engine needs')
      .argument('[address...]', 'virtual addresses (default: those of the cluster)', addAddress)
      .option('--apply', 'run the commands on this machine; needs root')
      .action(async (given: readonly string[], { apply }: { readonly apply?: boolean }, command: Command) => {
        const addresses = given.length > 0 ? given : await clusterAddresses(command);
        if (apply !== true) {
          show(script(addresses).join('\n'));
          remark('Run this as root on each backend, also after each restart of the machine.');
          return;
        }
        const { status } = spawnSync('sh', ['-ec', script(addresses).join('\n')], { stdio: 'inherit' });
        if (status !== 0) throw new CliError(EXIT.failure, 'this machine is not set up completely; are you root?');
        show(`this machine answers clients of ${addresses.join(', ')}`);
      })
      .addHelpText('after', examples('backend-setup', 'backend-setup --apply 10.0.0.100')),
  );
}

function addAddress(text: string, before: readonly string[] = []): string[] {
  const ip = canonicalIp(text.split('/')[0] ?? '');
  if (ip === null) throw new InvalidArgumentError('must be an IP address');
  return [...before, ip];
}

async function clusterAddresses(command: Command): Promise<string[]> {
  const { client } = apiContext(command);
  const { addresses } = await client.get<{ readonly addresses: readonly { readonly address: string }[] }>(
    '/v1/steering?consistency=local',
  );
  if (addresses.length === 0) throw new CliError(EXIT.failure, 'the cluster has no virtual addresses');
  return addresses.map(({ address }) => address.split('/')[0] ?? '');
}

function script(addresses: readonly string[]): string[] {
  const settings = SETTINGS.map(([setting, why]) => `sysctl -qw ${setting}  # ${why}`);
  return [...settings, ...addresses.map((ip) => `ip addr replace ${ip}/${isIpv6(ip) ? 128 : 32} dev lo`)];
}
