/** The files below one root, as one proxy thread sees them. */
import { resolve } from 'node:path';
import { isWithin } from '@flotilla/shared/runtime';
import type { DataplaneContext } from '../../base/context.ts';
import { closeLater, mayHaveChanged, readTag } from './body.ts';
import { Disk } from './disk.ts';
import { type NoFile, openBelow, type OpenFile } from './open.ts';
import { FRESH_MS, Root } from './root.ts';
import { identityOf, type Version, Versions } from './versions.ts';

const LOOKUPS_MAX_COUNT = 8_192;
/** No file has a longer path, and the limit bounds the memory for lookups. */
const PATH_MAX_CHARS = 4_096;
/** The first response waits for the tag of a file up to this size. Larger files are sent without one meanwhile. */
const AWAITED_TAG_MAX_BYTES = 16 * 2 ** 20;
/** While a disk reads this many files for their tags, another is started only if a request waits for it. */
const TAGGINGS_MAX_COUNT = 4;

export type Found = Version | NoFile;

/** A path below the directory that the root led to. */
interface Location {
  readonly release: string;
  readonly path: string;
}

interface Lookup {
  result: Found | Promise<Found>;
  expiresMs: number;
}

/** What the routes of a thread share, so that its limits hold for any number of them. */
interface ThreadFiles {
  readonly versions: Versions;
  /** By release and path, the oldest first. */
  readonly lookups: Map<string, Lookup>;
  readonly disks: Map<string, Disk>;
  /** The versions whose tags are being computed. They take turns on their disk, chunk by chunk. */
  readonly taggings: Map<Disk, Set<Version>>;
}

const threads = new WeakMap<DataplaneContext, ThreadFiles>();

export class Directory {
  readonly disk: Disk;
  /** Null if the root is outside the node's `fileRoots`. */
  readonly root: Root | null;
  readonly #context: DataplaneContext;
  readonly #shared: ThreadFiles;

  constructor(root: string, context: DataplaneContext) {
    const { fileRoots = [] } = context;
    const path = resolve(root);
    this.#context = context;
    this.#shared = threads.getOrInsertComputed(context, () => ({
      versions: new Versions(context.memory),
      lookups: new Map(),
      disks: new Map(),
      taggings: new Map(),
    }));
    const [own = ''] = fileRoots.filter((other) => isWithin(path, other)).toSorted((a, b) => b.length - a.length);
    this.disk = this.#shared.disks.getOrInsertComputed(own, () => new Disk(own, Math.max(1, fileRoots.length)));
    this.root = own === '' ? null : new Root(path, this.disk, context.timers);
  }

  /** Returns a recent result at once. Otherwise, concurrent requests for the path share one access to the disk. */
  find(release: string, path: string): Found | Promise<Found> {
    if (path.length > PATH_MAX_CHARS) return 'missing';
    const { lookups } = this.#shared;
    const { timers } = this.#context;
    const key = `${release}\0${path}`;
    const known = lookups.get(key);
    if (known !== undefined && timers.nowMs < known.expiresMs) return known.result;
    const result = this.disk.admit(() => this.#inspect({ release, path }));
    const lookup: Lookup = { result, expiresMs: Infinity };
    result.then(
      // If an entry of `fileRoots` is the link itself, a release is denied only until the link leads to it again.
      (found) =>
        Object.assign(lookup, { result: found, expiresMs: timers.nowMs + (found === 'denied' ? 0 : FRESH_MS) }),
      () => (lookup.expiresMs = -Infinity),
    );
    lookups.delete(key);
    lookups.set(key, lookup);
    if (lookups.size > LOOKUPS_MAX_COUNT) lookups.delete(lookups.keys().next().value as string);
    return result;
  }

  /** Opens a file whose content is not in memory. The caller must close it. */
  async open(location: Location, needsTag: boolean): Promise<{ file: OpenFile; version: Version } | NoFile> {
    const file = await this.disk.admit(() => this.#open(location));
    if (typeof file === 'string') {
      // The deployment that removed this file may have outdated any other result.
      this.#shared.lookups.clear();
      return file;
    }
    const version = this.#shared.versions.of(file.stats);
    if (version.tag === null) {
      const isAwaited = needsTag || version.sizeBytes <= AWAITED_TAG_MAX_BYTES;
      version.tagging ??= this.#startTagging(location, version, identityOf(file.stats), isAwaited);
      if (isAwaited) await version.tagging;
    }
    return { file, version };
  }

  #open({ release, path }: Location): Promise<OpenFile | NoFile> {
    return openBelow(release, path, this.#context.fileRoots ?? []);
  }

  async #inspect(location: Location): Promise<Found> {
    const file = await this.#open(location);
    if (typeof file === 'string') return file;
    try {
      const version = this.#shared.versions.of(file.stats);
      await this.#shared.versions.load(version, file);
      return version;
    } finally {
      await file.handle.close();
    }
  }

  #startTagging(location: Location, version: Version, identity: string, isAwaited: boolean): Promise<void> | null {
    const running = this.#shared.taggings.getOrInsertComputed(this.disk, () => new Set());
    if (!isAwaited && running.size >= TAGGINGS_MAX_COUNT) return null;
    running.add(version);
    const finish = (): void => {
      running.delete(version);
      version.tagging = null;
    };
    // After a failure, the file is sent without a tag. If it cannot be read, its response reports that.
    return this.#computeTag(location, version, identity).then(finish, finish);
  }

  /** Has its own descriptor, because it can outlast the request. */
  async #computeTag(location: Location, version: Version, identity: string): Promise<void> {
    const file = await this.disk.run(() => this.#open(location));
    if (typeof file === 'string') return;
    try {
      if (identityOf(file.stats) !== identity) return;
      const tag = await readTag(this.disk, file);
      if (!(await mayHaveChanged(this.disk, file))) version.tag = tag;
    } finally {
      closeLater(this.disk, file);
    }
  }
}
