/** Validates the owners of a host name. Only their provider reads them, so the submission is their only row. */
import { closed } from '@flotilla/shared/schema';
import Type from 'typebox';
import { textField } from '../../../state/command-schema.ts';
import { readShape, type Reviewer, selectClaim } from './reviewer.ts';

const OwnedHostSchema = closed({
  scope: textField,
  host: textField,
  owners: Type.Array(closed({ namespace: textField, object: textField })),
});

export const reviewHost: Reviewer = (_context, { claims }) => {
  const { reasons } = selectClaim(claims, ({ value }) => readShape(OwnedHostSchema, value));
  return { reasons, needs: [], changed: [] };
};
