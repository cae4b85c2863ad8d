/** Shares and rotates the secret for TLS session tickets, so that a session resumes on any node. */
import type { Feature } from '../../node/feature.ts';
import { NodeTicketSecrets, rotationDraft } from './secrets.ts';
import { CURRENT } from './state/tables.ts';

export const tickets: Feature = ({ api, log, publisher }) => ({
  attach(member) {
    const { host } = member;
    const secrets = new NodeTicketSecrets(api.sealing.keyring, (reason) =>
      log.warn(`TLS sessions may not resume across nodes: the secret for session tickets ${reason}`),
    );
    const current = (): string | undefined => host.state.ticketSecrets.get(CURRENT)?.sealed;
    let published: string | undefined;
    const publish = (): void => {
      // While the log is replayed, the threads keep the secrets of the previous control thread.
      if (!member.opened) return;
      published = current();
      publisher.setTicketSecrets(secrets.read(host.state, Date.now()));
    };
    const rotate = async (): Promise<void> => {
      const draft = rotationDraft(host.state, api.sealing, Date.now());
      if (draft !== null) await host.proposeOwn(draft);
    };
    return {
      // Covers the first snapshot, and the one after the state was replaced.
      onRouting: publish,
      onNodeRound: publish,
      onChange() {
        if (current() !== published) publish();
      },
      leaderTasks: [{ run: rotate }],
    };
  },
});
