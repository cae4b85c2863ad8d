/** Checks real responses against the OpenAPI document that the same node serves. */
import { dereference } from '@flotilla/controlplane/testing';
import { Ajv2020 } from 'ajv/dist/2020.js';

interface Content {
  readonly [mediaType: string]: { readonly schema: { readonly properties?: Readonly<Record<string, object>> } };
}

interface OpenApiDocument {
  readonly paths: Record<
    string,
    Record<string, { readonly responses: Record<string, { readonly content?: Content }> }>
  >;
}

/** A response that was received, or an event of the watch stream if `event` is set. */
export interface ObservedResponse {
  /** Method and path, with `{}` for each parameter. */
  readonly route: string;
  readonly status: number;
  readonly event?: string;
  readonly body: unknown;
}

/** The published schemas allow unknown fields. In tests an undocumented field is an error. */
function forbidUnknownFields(_key: string, schema: unknown): unknown {
  const { type, properties } = (schema ?? {}) as { readonly type?: unknown; readonly properties?: unknown };
  return type === 'object' && properties !== undefined
    ? { additionalProperties: false, ...(schema as object) }
    : schema;
}

export class ResponseSchemas {
  readonly #ajv = new Ajv2020({ strict: false, allErrors: true, validateSchema: false });
  readonly #responses = new Map<string, OpenApiDocument['paths'][string][string]['responses']>();

  constructor(openApi: unknown) {
    const { paths } = dereference(JSON.parse(JSON.stringify(openApi), forbidUnknownFields) as OpenApiDocument);
    for (const [path, operations] of Object.entries(paths)) {
      for (const [method, { responses }] of Object.entries(operations))
        this.#responses.set(`${method.toUpperCase()} ${path.replaceAll(/\{\w+\}/g, '{}')}`, responses);
    }
  }

  get routes(): string[] {
    return [...this.#responses.keys()];
  }

  /** Returns one line for each difference between the response and its schema. */
  check({ route, status, event, body }: ObservedResponse): string[] {
    const responses = this.#responses.get(route);
    const content = Object.values((responses?.[status] ?? responses?.['default'])?.content ?? {})[0];
    const schema = event === undefined ? content?.schema : content?.schema.properties?.[event];
    const label = `${route} ${event ?? status}`;
    if (schema === undefined) return [`${label} has no schema`];
    const validate = this.#ajv.compile(schema);
    if (validate(body)) return [];
    return (validate.errors ?? []).map(
      ({ instancePath, message, params }) => `${label}: ${instancePath} ${message} ${JSON.stringify(params)}`,
    );
  }
}
