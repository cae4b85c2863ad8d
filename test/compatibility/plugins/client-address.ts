/**
 * A plug-in for 0.5.0 that uses what that version added: the client address of a subrequest. It stands for the code of
 * users: if it no longer compiles or runs, fix the interface, not this file.
 */
import type { FilterFactory } from '@flotilla/plugin';

const clientAddress: FilterFactory<unknown> = (_config, services) => ({
  async onRequest({ clientIp }) {
    const limits = { timeoutMs: 10_000, maxBodyBytes: 10_000 };
    const { status, body } = await services.subrequest('api', {
      method: 'GET',
      target: '/on-behalf',
      headers: [],
      clientIp,
      ...limits,
    });
    return { status, body };
  },
});

export default clientAddress;
