/** Tells the neighbours of this machine where an address is now: they would go on sending to the node that had it before. */
import { type Device, forwards, placeOf } from './device.ts';
import { arpAnnouncement, neighborAdvertisement } from './frames.ts';
import { runTool } from './run-tool.ts';

/**
 * Sends each line of hex digits as a frame on the interface that it is given. Node.js has no packet sockets, `arping` knows neither IPv6
 * nor addresses that the machine does not have, and the kernel announces only by sysctls that a protected service cannot write. Every
 * Debian and Ubuntu has Perl. 17: AF_PACKET, 3: SOCK_RAW, 0x8933: SIOCGIFINDEX.
 */
const SENDER = String.raw`
  socket(my $socket, 17, 3, 0) or die "$!\n";
  ioctl($socket, 0x8933, my $interface = pack("Z40", $ARGV[0])) or die "$!\n";
  my $to = pack("S x2 i x12", 17, unpack("x16 i", $interface));
  while (<STDIN>) { chomp; send($socket, pack("H*", $_), 0, $to) or die "$!\n" }`;

/** What tunnels have, whose other end needs no announcement. */
const NO_LINK = '00:00:00:00:00:00';

/** The machine need not have the addresses. Resolves with what is missing for it, '' where it was done. */
export async function announce(addresses: readonly string[], { name, link }: Device): Promise<string> {
  if (link === NO_LINK) return '';
  const frames = addresses
    .map(placeOf)
    .map(({ ip, isV6 }) => (isV6 ? neighborAdvertisement(ip, link, forwards(true)) : arpAnnouncement(ip, link)));
  const lines = frames.map((frame) => `${frame.toString('hex')}\n`);
  const fault = await runTool('perl', ['-e', SENDER, '--', name], lines.join(''));
  if (fault.includes('ENOENT')) return 'the program perl is missing';
  return /not permitted/i.test(fault) ? 'the capability CAP_NET_RAW is missing' : fault;
}

/** Whether another machine has the address. One that cannot be looked for counts as there. */
export async function isAnswered(address: string, device: string): Promise<boolean> {
  const { ip, isV6 } = placeOf(address);
  // The kernel itself looks for other holders of an IPv6 address.
  if (isV6) return false;
  return (await runTool('arping', ['-q', '-D', '-c', '3', '-w', '3', '-I', device, ip])) !== '';
}
