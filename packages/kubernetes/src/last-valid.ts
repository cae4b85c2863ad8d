/**
 * Shows the translators the last valid key pair of a Secret and the last valid targets of a Service. All other fields
 * stay current, because they can decide about access. The values are only in memory, so a new leader has none.
 */
import { checkKeyPair } from './gateway/tls-secret.ts';
import { TARGETS_ANNOTATION } from './services/backend.ts';
import type { Kind, KubernetesObject, Objects, ObjectUpdate } from './translator.ts';
import type { Secret } from './secret.ts';

interface Rule {
  readonly errorOf: (object: KubernetesObject) => string | null;
  readonly restore: (edited: KubernetesObject, valid: KubernetesObject) => KubernetesObject;
}

const RULES: Partial<Record<Kind, Rule>> = {
  Secret: {
    errorOf(secret) {
      const result = checkKeyPair(secret);
      return result.ok ? null : result.reason;
    },
    restore: (edited: Secret, { data }: Secret): Secret => ({
      ...edited,
      data: { ...edited.data, 'tls.crt': data?.['tls.crt'] ?? '', 'tls.key': data?.['tls.key'] ?? '' },
    }),
  },
  Service: {
    errorOf: ({ metadata }) =>
      [undefined, 'pods', 'node-ports', 'kube-proxy'].includes(metadata.annotations?.[TARGETS_ANNOTATION])
        ? null
        : `The annotation ${TARGETS_ANNOTATION} must be pods, node-ports or kube-proxy`,
    restore(edited, valid) {
      const { [TARGETS_ANNOTATION]: _invalid, ...others } = edited.metadata.annotations ?? {};
      const targets = valid.metadata.annotations?.[TARGETS_ANNOTATION];
      const annotations = targets === undefined ? others : { ...others, [TARGETS_ANNOTATION]: targets };
      return { ...edited, metadata: { ...edited.metadata, annotations } };
    },
  },
};

interface Entry {
  readonly given: KubernetesObject;
  readonly valid: KubernetesObject;
  readonly update?: ObjectUpdate;
}

export class LastValid {
  /** By UID, so that an object that is created again inherits nothing. */
  #entries = new Map<string, Entry>();

  /** The Events about the edits that the last view has hidden. */
  get updates(): ObjectUpdate[] {
    return [...this.#entries.values()].flatMap(({ update }) => update ?? []);
  }

  /** Returns the objects for one translation. Those that it does not read are forgotten. */
  view(objects: Objects): Objects {
    const previous = this.#entries;
    const entries = (this.#entries = new Map<string, Entry>());
    const read = <T extends KubernetesObject>(kind: Kind, given: T): T => {
      const rule = RULES[kind];
      if (rule === undefined) return given;
      const { uid } = given.metadata;
      const entry = nextEntry(kind, rule, given, entries.get(uid) ?? previous.get(uid));
      if (entry === undefined) return given;
      entries.set(uid, entry);
      return entry.valid as T;
    };
    return {
      list: <T extends KubernetesObject>(kind: Kind) =>
        kind in RULES ? objects.list<T>(kind).map((it) => read(kind, it)) : objects.list<T>(kind),
      get<T extends KubernetesObject>(kind: Kind, namespace: string | undefined, name: string) {
        const given = objects.get<T>(kind, namespace, name);
        return given === undefined ? undefined : read(kind, given);
      },
      isDenied: (kind) => objects.isDenied?.(kind) === true,
    };
  }
}

function nextEntry(kind: Kind, rule: Rule, given: KubernetesObject, last: Entry | undefined): Entry | undefined {
  if (last?.given === given) return last;
  const error = rule.errorOf(given);
  if (error === null) return { given, valid: given };
  if (last === undefined) return undefined;
  const message = `${error}. The last valid value stays in use until Flotilla's leader changes.`;
  const update = { kind, object: given, warnings: [{ reason: 'InvalidEdit', message }] };
  return { given, valid: rule.restore(given, last.valid), update };
}
