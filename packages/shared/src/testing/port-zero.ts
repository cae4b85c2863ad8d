/** Sends a UDP datagram from source port 0, which requires a raw socket. */
import { execFileSync } from 'node:child_process';
import { skipUnlessRuns } from './requirements.ts';

const OPEN = `
import socket, struct, sys
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)`;
const SEND = `${OPEN}
raw.sendto(struct.pack('!HHHH', 0, int(sys.argv[1]), 12, 0) + b'zero', ('127.0.0.1', 0))`;

/** Returns a function that sends to a loopback port, or skips the test if this process cannot open a raw socket. */
export function portZeroSender(context: Parameters<typeof skipUnlessRuns>[0]): (port: number) => void {
  skipUnlessRuns(context, 'root and python3', ['python3', '-c', OPEN]);
  return (port) => void execFileSync('python3', ['-c', SEND, String(port)]);
}
