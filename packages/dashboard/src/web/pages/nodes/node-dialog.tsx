/** The dialog with the details of one node, and all actions that the user's role allows. */
import { hasRole, useCluster } from '../../cluster/state.ts';
import { href, setParameters } from '../../shell/location.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { Badge } from '../../ui/labels.tsx';
import { Facts } from '../../ui/page.tsx';
import { ActionButton, ACTIONS } from './actions.tsx';
import { type ClusterView, logText, type NodeRow } from './node-text.ts';
import { type ActionName, obstacle, serviceAction } from './rules.ts';

export const NodeState = ({ row: { state, details } }: { row: NodeRow }) => (
  <>
    <Badge tone={state.tone}>{state.word}</Badge>
    {details !== '' && (
      <small class="nodes-details num">
        <bdi>{details}</bdi>
      </small>
    )}
  </>
);

export function NodeDialog({ row, view }: { row: NodeRow; view: ClusterView }) {
  const { role } = useCluster();
  const { member } = row;
  const all: readonly ActionName[] = [serviceAction(member), 'lead', 'restart', 'stop', 'remove'];
  const allowed = all.filter((name) => hasRole(role, ACTIONS[name].role));
  const facts = {
    State: <NodeState row={row} />,
    Role: row.role,
    Log: logText(row.behind),
    Version: `${member.version} (feature level ${member.featureLevel})`,
    API: member.api,
    // Nodes with an external log do not use their Raft addresses.
    Raft: view.status.store === null && member.raft,
  };
  return (
    <Dialog title={`Node ${member.id}`} onClose={() => setParameters({ node: '' })}>
      <Facts facts={facts} />
      <p class="bar nodes-links">
        <a href={href('', { node: member.id })}>Charts</a>
        <a href={href('events', { q: member.id })}>Events</a>
      </p>
      {allowed.length > 0 && (
        <ul class="plain-list nodes-choices">
          {allowed.map((name) => (
            <li>
              <ActionButton name={name} member={member} view={view} />
              <span class="quiet">{obstacle(name, member, view) ?? ACTIONS[name].help}</span>
            </li>
          ))}
        </ul>
      )}
    </Dialog>
  );
}
