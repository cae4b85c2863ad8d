/** Steps of the scenario with three machines: maintenance under systemd, and what the service may do to its files. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import type { Machine } from './machine.ts';
import { SITE, type SiteNetwork } from './site-network.ts';

const WAIT = { everyMs: 300, timeoutMs: 120_000 };
const HOOK_FILE = '/var/lib/flotilla/hook';
/** While that file exists, the `lost` command outlives the node. */
const SLOW_HOOK = [
  `test $FLOTILLA_EVENT = lost -a -e ${HOOK_FILE} || exit 0`,
  'while kill -0 $SYSTEMD_EXEC_PID; do sleep 0.1; done',
  `sleep 0.5 && echo finished > ${HOOK_FILE}`,
].join('; ');

/** Stops, restarts and upgrades the first node, which the virtual address must prefer, while requests are open. */
export async function maintainHolder(network: SiteNetwork): Promise<void> {
  const [holder] = network.nodes;
  const page = `/page via ${await network.addressOf(holder)}`;
  const isServing = async () => (await network.curl(`https://${SITE}/page`)) === page;
  const requests = async (step: 'begin' | 'finish', during: string): Promise<void> =>
    expect(await network.curl(`--max-time 60 'http://${network.backend}/${step}?https://${SITE}'`), during).toBe('ok');

  async function withOpenRequests(command: string): Promise<void> {
    await waitFor('the address to return', isServing, WAIT);
    await requests('begin', command);
    const isClosed = async () => (await holder.run('ss -Hltn sport = 443')) === '';
    const finished = waitFor('the listener to close', isClosed, WAIT).then(() => requests('finish', command));
    await Promise.all([holder.run(command), finished]);
  }

  await holder.run(`echo 'addressHook: ${SLOW_HOOK}' >> /etc/flotilla/flotilla.yaml`);
  await withOpenRequests('systemctl restart flotilla');
  // The owners and modes that version 0.3.0 left.
  await holder.run('cd /etc/flotilla && rm node.env && chown root:root . ca.pem && chmod 00755 .');
  await expectNoFailedRequest(network, () => withOpenRequests('dpkg -i /packages/next/next.deb'));
  await expectToReplaceOnlyCredentials(holder);
  await waitFor('the address to return', isServing, WAIT);
  await requests('begin', 'the rotation');
  expect(await holder.run('flotilla rotate all 2>&1')).toMatch(/3\/3 retired[^]*ACME account \S+ has a new key/);
  await requests('finish', 'the rotation');
  await expectDoctorToReadAsService(holder);
  await holder.run(`install -o flotilla /dev/null ${HOOK_FILE}`);
  await withOpenRequests('systemctl stop flotilla');
  expect(await holder.run(`cat ${HOOK_FILE} && rm ${HOOK_FILE}`), 'the address hook').toBe('finished');
  const leftovers = 'pgrep -u flotilla; nft list tables | grep flotilla; ip route show table all proto 117';
  expect(await holder.output(`systemctl show --value -p Result flotilla; ${leftovers}`)).toBe('success');

  await requests('begin', 'the return');
  await holder.run('systemctl start flotilla');
  await waitFor('the address to return', isServing, WAIT);
  await requests('finish', 'the return');
}

async function expectNoFailedRequest(network: SiteNetwork, action: () => Promise<void>): Promise<void> {
  const responses: string[] = [];
  const done = new AbortController();
  const send = async (): Promise<void> => {
    while (!done.signal.aborted) {
      responses.push(await network.curl(`https://${SITE}/page`).catch(String));
      await sleep(WAIT.everyMs);
    }
  };
  await Promise.all([send(), action().finally(() => done.abort())]);
  expect(responses.filter((text) => !text.startsWith('/page via '))).toEqual([]);
  expect(responses.length).toBeGreaterThan(1);
}

/** Needs a cluster whose first machine is dead. */
export async function expectUpgradeToPostponeRestart(network: SiteNetwork, node: Machine): Promise<void> {
  const pid = (): Promise<string> => node.run('systemctl show --value -p MainPID flotilla');
  const before = await pid();
  await expectNoFailedRequest(network, async () => {
    const output = await node.run('dpkg -i /packages/next/next.deb');
    expect(output).toMatch(/must not stop: .*quorum.*not in service: n1[^]*the restart is postponed/);
  });
  expect(await pid()).toBe(before);
  expect(await node.run('dpkg --status flotilla')).toMatch(/^Status: install ok installed$[^]*^Version: .*\+next$/m);
}

async function expectDoctorToReadAsService(node: Machine): Promise<void> {
  const current = '/var/lib/flotilla/data/raft/db/CURRENT';
  await node.run(`chown root ${current}`);
  expect(await node.output('flotilla doctor')).toMatch(/n1: would not return.*cannot open its data: EACCES/);
  await node.run(`chown flotilla ${current}`);
  const setting = "sed -i '$a snapshotEvery: soon' flotilla.yaml";
  await node.run(`cd /etc/flotilla && chown root key.txt && echo FLOTILLA_LOG_LEVEL=loud >> node.env && ${setting}`);
  expect(await node.output('flotilla doctor')).toMatch(/n1: would not return.*EACCES[^]*n1: .*"loud"[^]*n1: .*"soon"/);
  await node.run("cd /etc/flotilla && chown flotilla key.txt && sed -i '$d' node.env flotilla.yaml");
}

export async function expectToReplaceOnlyCredentials(node: Machine): Promise<void> {
  const sandbox = 'nsenter --mount --target $(systemctl show --value -p MainPID flotilla)';
  const asService = (script: string): Promise<string> =>
    node.output(
      `${sandbox} setpriv --reuid flotilla --regid flotilla --clear-groups sh -c 'cd /etc/flotilla; ${script}'`,
    );
  expect(await node.run('stat -c "%U:%G %a" /etc/flotilla')).toBe('root:flotilla 775');
  const credentials = 'ca.pem ca-key.pem cluster-secret key.txt tokens';
  expect(await asService(`for file in ${credentials}; do cp -p $file new && mv -f new $file; done`)).toBe('');
  for (const file of ['flotilla.yaml', 'node.env'])
    expect(await asService(`touch new; mv -f new ${file}; rm new; echo >> ${file}`), file).toMatch(
      /Device or resource busy\n.*(Read-only file system|Permission denied)$/,
    );
}

/** Needs a machine that has the package but no node yet, and leaves it so. */
export async function expectRootToIgnoreLinks(node: Machine): Promise<void> {
  const inDirectory = (script: string): Promise<string> => node.run(`cd /etc/flotilla && ${script}`);
  await inDirectory('cp -a . /run/original && install -m 0600 /dev/null /run/private && flotilla init --no-start');
  await inDirectory('for file in ca.pem flotilla.yaml.new; do runuser -u flotilla -- ln -sf /run/private $file; done');
  await inDirectory('dpkg-reconfigure --frontend noninteractive flotilla');
  await inDirectory('cp /run/original/flotilla.yaml .');
  expect(await node.output('flotilla init --no-start')).toContain('ca.pem is not a regular file');
  await inDirectory('rm ca.pem && flotilla init --no-start');
  expect(await node.run('stat -c "%U %a %s" /run/private')).toBe('root 600 0');
  await node.run('rm -r /etc/flotilla && mv /run/original /etc/flotilla');
}

/** An upgrade fails unless the node returns to service. Needs a node that was set up by hand, and leaves it failed. */
export async function expectUpgradeToFail(node: Machine): Promise<void> {
  await node.run('mkdir /root/no-wait && ln -s /bin/true /root/no-wait/sleep');
  const upgrade = () => node.run('PATH=/root/no-wait:$PATH dpkg-reconfigure --frontend noninteractive flotilla');
  await node.run("printf '#!/bin/sh\\nexit 101' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d");
  expect(await node.output('dpkg-reconfigure --frontend noninteractive flotilla')).toContain('was not restarted');
  await node.run('rm /usr/sbin/policy-rc.d');
  const settings = 'FLOTILLA_DATA_DIR=/var/cache/flotilla/empty FLOTILLA_PEERS=n1=127.0.0.1:7500,n2=127.0.0.1:7501';
  await node.run(`printf '%s\\n' ${settings} > /etc/flotilla/node.env`);
  await expect(upgrade(), 'without its peers').rejects.toThrow('not back in service');
  await node.run('systemctl is-active flotilla && rm /etc/flotilla/node.env && chmod 600 /etc/flotilla/flotilla.yaml');
  await expect(upgrade(), 'with unreadable settings').rejects.toThrow('not back in service');
  await node.run('systemctl is-failed flotilla && chmod 644 /etc/flotilla/flotilla.yaml');
}
