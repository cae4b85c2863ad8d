/** The feature levels, and the release that each belongs to. See docs/versions.md. */

export interface LevelRow {
  readonly level: number;
  /** The first version that supports the level. */
  readonly version: string;
  /** The commit of that release, which freezes the level. Only the last row has none. */
  readonly commit: string | null;
}

export const FEATURE_LEVELS = [
  { level: 3, version: '0.1.0', commit: '43d2a31cdb72cc55f149d9c9b573f464fb11c7df' },
  { level: 4, version: '0.2.0', commit: '8a9da4d1972665abec2c5216ca3dd752839985d6' },
  { level: 5, version: '0.3.0', commit: 'b98531208875fbdeb99691a69679055fbf9327a1' },
  { level: 6, version: '0.4.0', commit: '66862c30fce5d9e4610916ec821f10b30dc3fca1' },
  { level: 7, version: '0.5.0', commit: '075c7f3255ca94f5d23617ad6dba2cb8a8aa12ce' },
  { level: 8, version: '0.6.0', commit: '643e50cf7d1daa0a009c386afb5dac656bd6dd51' },
  { level: 9, version: '0.7.0', commit: null },
] as const satisfies readonly LevelRow[];

/** The highest feature level that this version supports. */
export const FEATURE_LEVEL: number = Math.max(...FEATURE_LEVELS.map(({ level }) => level));

/** The frozen levels, oldest first. */
export const RELEASED_LEVELS = FEATURE_LEVELS.filter((row) => row.commit !== null);
