/** Reads the settings of the Kubernetes controller. */
import { resolve } from 'node:path';
import type { Reader } from './reader.ts';
import type { NodeSettings } from './types.ts';

const ANNOTATION_PREFIX = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/;
const CONTROLLER_NAME = /^[a-z0-9][a-z0-9.-]*\/[A-Za-z0-9][\w.-]{0,62}$/;

/** Returns null if the node does not connect to Kubernetes. */
export function readKubernetes(reader: Reader): NodeSettings['kubernetes'] {
  const kubeconfig = reader.text('kubeconfig');
  const isInCluster = reader.flag('kubernetesInCluster');
  const controllerName = reader.text('kubernetesController') ?? 'flotilla.dev/controller';
  const isDefault = reader.flag('kubernetesDefault');
  const targets = reader.choice('kubernetesTargets', 'pods', ['pods', 'node-ports', 'kube-proxy']);
  if (!CONTROLLER_NAME.test(controllerName))
    reader.report('kubernetesController', `"${controllerName}" is not DOMAIN/NAME, such as example.com/internal`);
  const annotationPrefix = reader.text('kubernetesAnnotationPrefix') ?? 'flotilla.dev';
  if (!ANNOTATION_PREFIX.test(annotationPrefix))
    reader.report('kubernetesAnnotationPrefix', `"${annotationPrefix}" is not a domain, such as lb.example.com`);
  const allowsExternalNames = reader.flag('kubernetesExternalNames');
  const options = { controllerName, isDefault, targets, allowsExternalNames, annotationPrefix };
  if (kubeconfig === null) return isInCluster ? { kubeconfig, ...options } : null;
  if (isInCluster) reader.report('kubernetesInCluster', 'cannot be combined with kubeconfig; set only one of them');
  // The file is read again for each connection. This only reports a wrong path early.
  reader.file('kubeconfig');
  return { kubeconfig: resolve(kubeconfig), ...options };
}
