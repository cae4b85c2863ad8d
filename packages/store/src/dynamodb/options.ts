/** The location of the table. Credentials come from the standard AWS configuration. */
export interface DynamoOptions {
  readonly table: string;
  /** If null, the region comes from the environment or the AWS profile. */
  readonly region: string | null;
  /** If null, the region's default endpoint is used. */
  readonly endpoint: string | null;
  /** A non-empty key prefix, which lets several clusters share a table. */
  readonly prefix: string;
}
