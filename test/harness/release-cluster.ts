/** A cluster that runs the code of a release, and holds every kind of data that the release supports. */
import { Cluster, type ClusterOptions } from './cluster.ts';
import { Level5State } from './level-5-state.ts';
import { Level6State } from './level-6-state.ts';
import { Level7State } from './level-7-state.ts';
import { Level8State } from './level-8-state.ts';
import { Level9State } from './level-9-state.ts';
import { Level10State } from './level-10-state.ts';
import { Level11State } from './level-11-state.ts';
import { type Release, releasedCode } from './released-code.ts';

export const TEST_KEY = Buffer.alloc(32, 7).toString('base64');

export class ReleaseCluster {
  readonly cluster: Cluster;
  readonly #release: Release;
  readonly #level5: Level5State | undefined;
  readonly #level6: Level6State | undefined;
  readonly #level7: Level7State | undefined;
  readonly #level8: Level8State | undefined;
  readonly #level9: Level9State | undefined;
  readonly #level10: Level10State | undefined;
  readonly #level11: Level11State | undefined;

  private constructor(release: Release, cluster: Cluster, level5?: Level5State, level6?: Level6State) {
    this.cluster = cluster;
    this.#release = release;
    this.#level5 = level5;
    this.#level6 = level6;
    this.#level7 = release.level >= 7 ? new Level7State() : undefined;
    this.#level8 = release.level >= 8 ? new Level8State(release.level) : undefined;
    this.#level9 = release.level >= 9 ? new Level9State() : undefined;
    this.#level10 = release.level >= 10 ? new Level10State() : undefined;
    this.#level11 = release.level >= 11 ? new Level11State() : undefined;
  }

  /** Starts no node yet. The document of `options` must be a `storedDocument`. */
  static async prepare(release: Release, options: ClusterOptions): Promise<ReleaseCluster> {
    const level5 = release.level >= 5 ? await Level5State.start() : undefined;
    const level6 = release.level >= 6 ? new Level6State() : undefined;
    const cluster = await Cluster.prepare({
      ...options,
      code: await releasedCode(release.commit),
      settings: { ...level5?.settings, ...options.settings },
      envOf: (id, directory) => ({
        ...(level6?.envOf(id, directory) ?? { FLOTILLA_KEY: TEST_KEY }),
        ...options.envOf?.(id, directory),
      }),
    });
    return new ReleaseCluster(release, cluster, level5, level6);
  }

  async start(): Promise<void> {
    await this.cluster.launch();
    await Promise.all(this.cluster.nodes.map((node) => node.waitReady()));
  }

  /** Adds the data of feature level 5 and later. */
  async populate(): Promise<void> {
    for (const level of [this.#level5, this.#level7, this.#level8, this.#level9, this.#level10, this.#level11])
      await level?.populate(this.cluster);
    // This level comes last, because its guards and its rotation must remain unfinished.
    await this.#level6?.populate(this.cluster, await releasedCode(this.#release.commit));
  }

  /** Expects every node to serve that data, and the nodes to work together. */
  async expectServed(): Promise<void> {
    const { nodes } = this.cluster;
    for (const level of [
      this.#level5,
      this.#level6,
      this.#level7,
      this.#level8,
      this.#level9,
      this.#level10,
      this.#level11,
    ])
      if (level !== undefined) await Promise.all(nodes.map((node) => level.expectServed(node)));
    await this.#level8?.expectLinked(nodes);
    await this.#level10?.expectPurged(nodes);
  }

  /**
   * Checks that the upgraded cluster can continue what was started under the release: a conditional write, an app, a
   * block, a queued message, a deployment, a team's secret, guarded changes and a key rotation. Then stops n3 to check
   * that its plug-in is closed.
   */
  async expectFinishable(): Promise<void> {
    await this.#level7?.expectVersionAccepted(this.cluster.node('n1'));
    await this.#level9?.expectFinishable(this.cluster.node('n1'));
    await this.#level10?.expectFinishable(this.cluster.node('n1'));
    await this.#level11?.expectFinishable(this.cluster.node('n1'));
    await this.#level6?.expectFinishable(this.cluster);
    await this.#level5?.expectPluginClosed(this.cluster.node('n3'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster[Symbol.asyncDispose]();
    await this.#level5?.close();
    this.#level6?.close();
    this.#level8?.close();
    this.#level10?.close();
    this.#level11?.close();
  }
}
