/** Compares the media types of files with those that the `mime` library returns. */
import mime from 'mime';
import otherTypes from 'mime/types/other.js';
import standardTypes from 'mime/types/standard.js';
import { expect, test } from 'vitest';
import { mediaTypeOf } from './media-type.ts';

test('returns the same media type as the library for every extension', () => {
  const extensions = Object.values<readonly string[]>({ ...standardTypes, ...otherTypes }).flat();
  const paths = [...extensions, '', 'unknown'].flatMap((extension) =>
    ['/a.', '/a.b.', '/.', '/a.css/b'].flatMap((start) => [start + extension, start + extension.toUpperCase()]),
  );
  expect(paths.filter((path) => mediaTypeOf(path) !== (mime.getType(path) ?? 'application/octet-stream'))).toEqual([]);
  expect(mediaTypeOf('/index.html')).toBe('text/html');
});
