/** Reads all fields of objects, including private ones, so that a test also covers fields that are added later. */
import { Session } from 'node:inspector';

function fieldsOf(session: Session, object: object): [string, unknown][] {
  // A session with its own thread responds synchronously.
  const post = <T>(method: string, parameters: object): T => {
    let response: unknown;
    session.post(method, parameters, (error, result) => (response = error ?? result));
    if (response instanceof Error) throw response;
    return response as T;
  };
  const inspected = { object, fields: Object.entries(object) };
  Reflect.set(globalThis, 'inspected', inspected);
  const { objectId } = post<{ result: { objectId: string } }>('Runtime.evaluate', {
    expression: 'inspected.object',
  }).result;
  const { privateProperties = [] } = post<{ privateProperties?: { name: string; value?: object }[] }>(
    'Runtime.getProperties',
    { objectId, ownProperties: true },
  );
  const functionDeclaration = '(...field) => inspected.fields.push(field)';
  for (const { name, value } of privateProperties)
    if (value !== undefined)
      post('Runtime.callFunctionOn', { objectId, functionDeclaration, arguments: [{ value: name }, value] });
  Reflect.deleteProperty(globalThis, 'inspected');
  return inspected.fields;
}

/**
 * Returns the fields of `root`, and of the instances of `classes` that it leads to, as `Owner/Class.field`. Any other
 * object is represented by the name of its class, and an array by its length.
 */
export function stateOf(root: object, classes: readonly string[] = []): Record<string, unknown> {
  const session = new Session();
  session.connect();
  const state: Record<string, unknown> = {};
  const objects = new Map([[root, '']]);
  for (const [object, owner] of objects)
    for (const [name, value] of fieldsOf(session, object)) {
      const kind = value instanceof Object ? value.constructor.name : null;
      const key = `${owner}${object.constructor.name}.${name}`;
      state[key] = Array.isArray(value) ? value.length : (kind ?? value);
      if (kind !== null && classes.includes(kind) && !objects.has(value as object))
        objects.set(value as object, `${object.constructor.name}/`);
    }
  session.disconnect();
  return state;
}
