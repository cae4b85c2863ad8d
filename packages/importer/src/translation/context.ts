/** What the translator of each source format works with. */
import type { Draft } from './draft.ts';
import type { Files, SourceFile } from '../input/files.ts';
import type { Report } from './report.ts';

export interface ImportContext {
  readonly draft: Draft;
  readonly report: Report;
  readonly files: Files;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The release of HAProxy that the user has declared, such as `3.2`. */
  readonly haproxyVersion?: string | undefined;
}

/** Translates all files of one format, in the order of the command line. */
export type Translator = (sources: readonly SourceFile[], context: ImportContext) => void;
