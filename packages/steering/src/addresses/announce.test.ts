/** Announcements as a real neighbour takes them, sent with no more rights than the systemd service has. */
import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';

const LINK = '02:00:00:00:00:02';
const isPossible = spawnSync('unshare', ['-n', 'ip', 'link', 'add', 'type', 'veth']).status === 0;
if (!isPossible) console.log('no root or no ip here: announcements are left out');

/** What the sender says, and where the neighbour at the other end of the cable sends to afterwards. */
function announced(ip: string, { rights = '+net_raw', path = '$PATH' } = {}): string {
  const program = `import { announce } from '${new URL('announce.ts', import.meta.url).href}';
    console.log(await announce(['${ip}/24'], { name: 'eth0', link: '${LINK}' }));`;
  const script = `
    ip link add eth0 address ${LINK} up type veth peer name far; ip link set far up
    ip addr add 10.0.0.1/24 dev far; ip addr add fd00::1/64 dev far nodad
    ip neighbor add ${ip} lladdr 02:00:00:00:00:01 dev far nud reachable
    until ip link show eth0 | grep -q 'state UP'; do sleep 0.05; done
    mount --bind -o ro /proc/sys /proc/sys
    setpriv --reuid 65534 --regid 65534 --clear-groups --no-new-privs --inh-caps ${rights} --ambient-caps ${rights} \\
      env PATH="${path}" "$0" --input-type=module --eval "$1"
    ip neighbor show ${ip}`;
  const { stdout, stderr } = spawnSync('unshare', ['-nm', 'sh', '-ec', script, process.execPath, program], {
    encoding: 'utf8',
    timeout: 30_000,
  });
  return (stdout + stderr).trim();
}

describe.runIf(isPossible)('an announcement', () => {
  it.each(['10.0.0.100', 'fd00::100'])('makes a neighbour send the packets for %s here', (ip) => {
    expect(announced(ip)).toBe(`${ip} dev far lladdr ${LINK} STALE`);
  });

  it('names what is missing for it', () => {
    expect(announced('10.0.0.100', { rights: '-net_raw' })).toContain('the capability CAP_NET_RAW is missing');
    expect(announced('10.0.0.100', { path: '/nowhere' })).toContain('the program perl is missing');
  });
});
