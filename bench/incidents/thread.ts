/** The thread of one incident. It reports when its backends listen, waits for a message, and reports the result. */
import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { type Plan, Stage } from './stage.ts';

const parent = parentPort as MessagePort;
const { plan, folder } = workerData as { plan: Plan; folder: string };
const stage = new Stage(plan, folder);
await stage.startBackends();
parent.postMessage('listening');
await once(parent, 'message');
parent.postMessage(await stage.run());
