/** Validates the owners of a host name. Only their provider reads them, so the submission is their only row. */
import { checkShape, closed, ErrorCollector } from '@flotilla/shared/schema';
import Type from 'typebox';
import { textField } from '../../../state/command-schema.ts';
import { rejected, type Reviewer, selectClaim } from './reviewer.ts';

const OwnedHostSchema = closed({
  scope: textField,
  host: textField,
  owners: Type.Array(closed({ namespace: textField, object: textField })),
});

export const reviewHost: Reviewer = (_context, { claims }) => {
  const { reasons } = selectClaim(claims, (claim) => {
    const errors = new ErrorCollector();
    const value = checkShape(OwnedHostSchema, claim.value ?? {}, errors);
    return errors.any ? rejected(errors.all()) : { value };
  });
  return { reasons, needs: [], changed: [] };
};
