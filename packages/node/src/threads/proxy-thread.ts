/** Entry point of a proxy thread, which runs @flotilla/dataplane. */
import { parentPort, workerData } from 'node:worker_threads';
import { runProxyThread } from '@flotilla/dataplane';
import type { ProxyThreadData } from '@flotilla/shared';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { shareNameLookups } from './name-lookups.ts';
import { finishLoading } from './startup-memory.ts';

if (parentPort === null) throw new Error('proxy-thread.ts is started by the supervisor, as a worker thread');
finishLoading();
shareNameLookups();
setThreadNiceness(NICENESS.proxy);
runProxyThread(workerData as ProxyThreadData, parentPort);
