/**
 * The errors that the proxy reports for a request, each with its HTTP status and the reason used in logs and metrics.
 */

export interface HttpError {
  readonly status: number;
  readonly reason: string;
}

export const httpError = (status: number, reason: string): HttpError => ({ status, reason });

/** The statuses apply to client requests. A syntax or limit error in a backend response is always reported as 502. */
export const ERROR = {
  badRequestLine: httpError(400, 'bad-request-line'),
  badMethod: httpError(400, 'bad-method'),
  badTarget: httpError(400, 'bad-target'),
  ambiguousPath: httpError(400, 'ambiguous-path'),
  ambiguousRequest: httpError(400, 'ambiguous-request'),
  badStatusLine: httpError(400, 'bad-status-line'),
  badHeaderName: httpError(400, 'bad-header-name'),
  badHeaderValue: httpError(400, 'bad-header-value'),
  spaceBeforeColon: httpError(400, 'space-before-colon'),
  obsFold: httpError(400, 'obs-fold'),
  bareCr: httpError(400, 'bare-cr'),
  bareLf: httpError(400, 'bare-lf'),
  badHost: httpError(400, 'bad-host'),
  badContentLength: httpError(400, 'bad-content-length'),
  duplicateContentLength: httpError(400, 'duplicate-content-length'),
  badTransferEncoding: httpError(400, 'bad-transfer-encoding'),
  lengthAndTransferEncoding: httpError(400, 'content-length-and-transfer-encoding'),
  transferEncodingInHttp10: httpError(400, 'transfer-encoding-in-http10'),
  badConnection: httpError(400, 'bad-connection-field'),
  badMaxForwards: httpError(400, 'bad-max-forwards'),
  traceWithBody: httpError(400, 'trace-with-body'),
  badChunkSize: httpError(400, 'bad-chunk-size'),
  badChunk: httpError(400, 'bad-chunk'),
  badChunkExtension: httpError(400, 'bad-chunk-extension'),
  badTrailer: httpError(400, 'bad-trailer'),
  incomplete: httpError(400, 'incomplete-message'),
  timeout: httpError(408, 'client-timeout'),
  blocked: httpError(403, 'client-blocked'),
  lengthRequired: httpError(411, 'length-required'),
  bodyTooLarge: httpError(413, 'body-too-large'),
  misdirected: httpError(421, 'misdirected-request'),
  targetTooLong: httpError(414, 'target-too-long'),
  headTooLarge: httpError(431, 'head-too-large'),
  tooManyFields: httpError(431, 'too-many-fields'),
  trailersTooLarge: httpError(431, 'trailers-too-large'),
  methodTooLong: httpError(501, 'method-too-long'),
  connectUnsupported: httpError(501, 'connect-unsupported'),
  unknownTransferCoding: httpError(501, 'unknown-transfer-coding'),
  version: httpError(505, 'http-version'),
  // RFC 9110 §10.1.1 specifies 417 for an expectation that cannot be met.
  expectation: httpError(417, 'expectation-failed'),
  filterFailed: httpError(500, 'filter-failed'),
  filterTimeout: httpError(504, 'filter-timeout'),
  fileForbidden: httpError(403, 'file-forbidden'),
  fileNotFound: httpError(404, 'file-not-found'),
  fileMethod: httpError(405, 'file-method-not-allowed'),
  filesDenied: httpError(500, 'files-denied'),
  filesFailed: httpError(500, 'files-failed'),
  filesOverloaded: httpError(503, 'files-overloaded'),
  loop: httpError(502, 'loop-detected'),
  noRoute: httpError(503, 'no-route'),
  noBackend: httpError(503, 'no-backend'),
  overload: httpError(503, 'overload'),
  bufferFull: httpError(503, 'buffer-full'),
  noSocket: httpError(503, 'no-socket'),
  queueFull: httpError(503, 'queue-full'),
  queueTimeout: httpError(503, 'queue-timeout'),
  unsupportedUpstream: httpError(502, 'upstream-protocol-unsupported'),
  connectFailure: httpError(502, 'upstream-connect-failure'),
  tlsFailure: httpError(502, 'upstream-tls-failure'),
  connectTimeout: httpError(504, 'upstream-connect-timeout'),
  upstreamReset: httpError(502, 'upstream-reset'),
  upstreamInvalid: httpError(502, 'upstream-invalid-response'),
  responseTooLarge: httpError(502, 'response-too-large'),
  upstreamTimeout: httpError(504, 'upstream-timeout'),
} as const satisfies Record<string, HttpError>;
