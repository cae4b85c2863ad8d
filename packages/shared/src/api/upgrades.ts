/** Responses about holding and finishing an upgrade. */
import { array, integer, nullable, object, string } from './fields.ts';

const UpgradeSchema = object({
  featureLevel: integer('The level that the cluster uses.'),
  supportedLevel: integer('The highest level that all members support.'),
  heldFor: nullable(string(), 'The version to which nodes can return, or null without a hold.'),
  obstacles: array(string(), 'Why the upgrade cannot be finished now.'),
});

export const UPGRADE_RESPONSES = {
  'GET /v1/upgrade': UpgradeSchema,
  'POST /v1/upgrade/hold': UpgradeSchema,
  'POST /v1/upgrade/finish': UpgradeSchema,
};
