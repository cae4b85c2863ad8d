/** The startup data and messages that the supervisor sends to the control thread. */
import type { MessagePort } from 'node:worker_threads';
import type { SettingsOnDisk } from '@flotilla/controlplane';
import type { SharedMemory, SupervisorToControl } from '@flotilla/shared';
import type { NodeSettings } from '../settings/index.ts';

/** The settings that the previous release lacks. After an upgrade in place, the supervisor still runs its code. */
type NewKey = 'otlpHeaders' | 'tlsFromSecret';

export type ThreadSettings = Omit<NodeSettings, NewKey> & Partial<Pick<NodeSettings, NewKey>>;

export interface ControlThreadData {
  /** The feature level of the supervisor's code, which an upgrade in place does not replace. */
  readonly supervisorLevel?: number;
  readonly settings: ThreadSettings;
  readonly memory: SharedMemory;
  /** Where the thread records the sockets of its health checks. */
  readonly resources: SharedArrayBuffer;
  readonly proxyPorts: readonly { readonly threadId: number; readonly port: MessagePort }[];
}

/** What a new process would find. `settings` is null if they are invalid. */
export type Inspection = Omit<SettingsOnDisk, 'credentials'> & { readonly settings: NodeSettings | null };

/** Messages to a running control thread. */
export type ToControlThread =
  | SupervisorToControl
  /** The response to `read-settings`. */
  | { readonly type: 'settings'; readonly id: number; readonly inspection: Inspection }
  /** The settings were reloaded. Use their tokens and certificates from now on. */
  | { readonly type: 'renew'; readonly settings: ThreadSettings };
