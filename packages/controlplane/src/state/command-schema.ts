/** Building blocks for command schemas. Every node rejects a command that does not match its schema, with the same result. */
import { closed, id } from '@flotilla/shared/schema';
import Type, { type TSchema } from 'typebox';
import { TEXT_MAX_CHARS } from './limits.ts';

export const textField = Type.String({ maxLength: TEXT_MAX_CHARS });
export const countField = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
export const nodeIdField = id('Node id.');

/** The schema of a command that has these fields in addition to the envelope. */
export function commandSchema(fields: Record<string, TSchema>): TSchema {
  return closed({
    v: Type.Integer({ minimum: 1, maximum: 1 }),
    type: textField,
    author: Type.Optional(textField),
    source: Type.Optional(textField),
    key: Type.Optional(Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS })),
    ...fields,
  });
}
