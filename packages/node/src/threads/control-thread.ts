/**
 * Entry point of the control thread: starts @flotilla/controlplane and connects it to the supervisor.
 *
 * An error that would recur after a restart exits the process with a specific code. Any other error is thrown, and the
 * supervisor handles the crash.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { dockerProvider, type SettingsOnDisk, startControl } from '@flotilla/controlplane';
import { dashboardFiles } from '@flotilla/dashboard';
import { explain, hostRoutes } from '@flotilla/dataplane/table';
import { kubernetesProvider } from '@flotilla/kubernetes';
import { threadResources } from '@flotilla/native';
import { errorText, EXIT, FlotillaError, nodejsFlaw } from '@flotilla/shared';
import type { ControlToSupervisor } from '@flotilla/shared';
import { createLogger } from '@flotilla/shared/runtime';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { checkSteering, kernelChoice, startSteering } from '@flotilla/steering';
import { shareNameLookups } from './name-lookups.ts';
import { finishLoading } from './startup-memory.ts';
import type { ControlThreadData, Inspection, ToControlThread } from './control-thread-data.ts';
import { toControlSettings } from './control-settings.ts';
import { exitCodeOf } from './exit-code.ts';
import { oldSupervisorError } from './supervisor-age.ts';

if (parentPort === null) throw new Error('control-thread.ts is started by the supervisor, as a worker thread');
const supervisor = parentPort;
const tooOld = oldSupervisorError(workerData as ControlThreadData);
if (tooOld !== null) {
  supervisor.postMessage({
    type: 'fatal',
    exitCode: EXIT.configuration,
    message: tooOld,
  } satisfies ControlToSupervisor);
  process.exit();
}
const { settings, memory, proxyPorts, resources } = workerData as ControlThreadData;
threadResources(resources);
const externalLog = settings.store ? new (await import('./external-log.ts')).ExternalLog(settings.store) : null;
finishLoading();
shareNameLookups();
const log = createLogger({ level: settings.logLevel, nodeId: settings.nodeId, thread: 'control' });
const send = (message: ControlToSupervisor): void => supervisor.postMessage(message);
const onEnd = (how: 'restart' | 'stop'): void => send({ type: how });
const onStartAgain = (): void => send({ type: 'again' });
const onFatal = (exitCode: number, message: string): void => send({ type: 'fatal', exitCode, message });

const mayRaisePriority = setThreadNiceness(NICENESS.control);
/** With a heavy workload, a higher priority than the proxy threads' would make requests wait for several ticks. */
const NICENESS_FOR = { light: NICENESS.control, heavy: NICENESS.proxy, blocking: NICENESS.longWork };
function onWorkload(workload: keyof typeof NICENESS_FOR): void {
  if (mayRaisePriority) setThreadNiceness(NICENESS_FOR[workload]);
}

const settingsReads = new Map<number, (inspection: Inspection) => void>();
let lastReadId = 0;
async function readSettings({ reload }: { readonly reload: boolean }): Promise<SettingsOnDisk> {
  const id = ++lastReadId;
  send({ type: 'read-settings', id, reload });
  const { settings: stored, ...rest } = await new Promise<Inspection>((resolve) => void settingsReads.set(id, resolve));
  settingsReads.delete(id);
  return { ...rest, credentials: stored && toControlSettings(stored) };
}

try {
  // An upgrade in place loads this code into a running process, which has not passed the same check of the command.
  const flaw = nodejsFlaw(process.versions.node);
  if (flaw !== null) throw new FlotillaError('INVALID_CONFIG', flaw);
  const control = await startControl(
    toControlSettings(settings),
    {
      memory,
      proxyPorts,
      onFatal,
      onEnd,
      onStartAgain,
      onWorkload,
      readSettings,
      explain,
      hostRoutes,
      kernelChoice,
      providers: [kubernetesProvider(settings.kubernetes), dockerProvider],
      pages: dashboardFiles(),
      checkSteering: checkSteering(settings),
      steering: (onMessage) =>
        startSteering({ hook: settings.addressHook, geoipFile: settings.geoipFile, log }, onMessage),
      ...(externalLog === null ? {} : { openLog: externalLog.open }),
    },
    log,
  );
  // Messages sent during startup are queued in the port until this listener is added.
  supervisor.on('message', (message: ToControlThread) => {
    switch (message.type) {
      case 'proxy-port':
        return control.addProxyPort(message.threadId, message.port);
      case 'renew':
        if (message.settings.store) externalLog?.renew(message.settings.store);
        return control.renew(toControlSettings(message.settings));
      case 'settings':
        return settingsReads.get(message.id)?.(message.inspection);
      case 'ping':
        return send({ type: 'alive', condition: control.condition });
      case 'debug-diverge':
        return control.diverge();
      case 'debug-crash':
        throw new Error('crashed on request (SIGUSR2 with FLOTILLA_DEBUG=1)');
      case 'withdraw':
        return void control
          .withdraw((waitMs) => send({ type: 'withdrawing', waitMs }), message.leaveDrainMs)
          .finally(() => send({ type: 'withdrawn' }));
      case 'stop':
        return void control.close({ deadlineMs: message.deadlineMs }).finally(() => {
          send({ type: 'stopped' });
          // In a worker this exits only the thread, so that open handles cannot delay the shutdown.
          process.exit();
        });
    }
  });
  send({ type: 'started', apiUrl: control.apiUrl });
} catch (error) {
  const exitCode = exitCodeOf(error);
  if (exitCode === null) throw error;
  onFatal(exitCode, errorText(error));
}
