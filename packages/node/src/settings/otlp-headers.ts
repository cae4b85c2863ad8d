/** Reads the headers that authenticate the export of spans. Errors never quote a value, which may be a secret. */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { type Reader, splitList } from './reader.ts';

/** The format is that of OTEL_EXPORTER_OTLP_HEADERS, which hosted collectors show in their instructions. */
export function readOtlpHeaders(reader: Reader): Record<string, string> {
  const text = reader.secret('otlpHeaders', 'otlpHeadersFile') ?? '';
  const key = reader.text('otlpHeadersFile') === null ? 'otlpHeaders' : 'otlpHeadersFile';
  const headers: Record<string, string> = {};
  for (const [at, entry] of splitList(text.replaceAll('\n', ',')).entries()) {
    const header = parseHeader(entry);
    if (header === null) reader.report(key, `entry ${at + 1} is not NAME=VALUE with a percent-encoded value`);
    else headers[header.name] = header.value;
  }
  return headers;
}

function parseHeader(entry: string): { readonly name: string; readonly value: string } | null {
  const separator = entry.indexOf('=');
  if (separator === -1) return null;
  try {
    const name = entry.slice(0, separator).trim().toLowerCase();
    const value = decodeURIComponent(entry.slice(separator + 1).trim());
    validateHeaderName(name);
    validateHeaderValue(name, value);
    return { name, value };
  } catch {
    // The caller reports the entry by its position, because these errors may quote it.
    return null;
  }
}
