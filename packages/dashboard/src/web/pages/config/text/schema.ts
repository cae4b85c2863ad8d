/** Looks up fields in the JSON Schema that the node serves. */
import { type Entry, field, scalarText, type YamlNode } from './outline.ts';

export interface Rule {
  readonly $ref?: string;
  readonly anyOf?: readonly Rule[];
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Rule>>;
  readonly required?: readonly string[];
  readonly items?: Rule;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly definitions?: Readonly<Record<string, Rule>>;
}

/** An entry on the way from the root to a position in the text. */
export interface Step {
  readonly parent: YamlNode;
  readonly parentRule: Rule;
  readonly entry: Entry;
  /** The rule of the entry's value. It is empty if the schema does not know the entry. */
  readonly rule: Rule;
}

/** The field that selects the other fields of a filter. */
const TAG = 'type';
const UNKNOWN: Rule = {};

export const propertyOf = ({ properties = {} }: Rule, key: string | null): Rule =>
  (key !== null && Object.hasOwn(properties, key) ? properties[key] : undefined) ?? UNKNOWN;

export class Schema {
  readonly root: Rule;
  readonly #choices = new Map<Rule, readonly Rule[]>();

  constructor(root: Rule) {
    this.root = root;
  }

  /** Follows a reference, which has no description or default of its own. */
  resolve(rule: Rule): Rule {
    return rule.$ref === undefined ? rule : (this.root.definitions?.[rule.$ref.replace(/.*\//, '')] ?? UNKNOWN);
  }

  /** Returns the alternative forms of a value. The first one is canonical. */
  choices(rule: Rule): readonly Rule[] {
    const resolved = this.resolve(rule);
    let choices = this.#choices.get(resolved);
    if (choices === undefined) {
      choices = resolved.anyOf?.flatMap((choice) => this.choices(choice)) ?? [resolved];
      this.#choices.set(resolved, choices);
    }
    return choices;
  }

  items(rule: Rule): Rule | undefined {
    return this.choices(rule).find(({ type }) => type === 'array')?.items;
  }

  /** Returns the objects that a value can be. There are several for a filter. */
  objects(rule: Rule): readonly Rule[] {
    return this.choices(rule).filter(({ properties }) => properties !== undefined);
  }

  /** Returns the object that describes a map. A filter without a known type has only the field `type`. */
  object(rule: Rule, text: string, map: YamlNode): Rule {
    const objects = this.objects(rule);
    if (objects.length < 2) return objects[0] ?? UNKNOWN;
    const given = scalarText(text, field(map, TAG)?.value).toLowerCase();
    const tagOf = (object: Rule): unknown => this.choices(propertyOf(object, TAG))[0]?.const;
    const chosen = objects.find((object) => tagOf(object) === given);
    if (chosen !== undefined) return chosen;
    const anyOf = objects.map((object) => ({ const: tagOf(object), description: object.description ?? '' }));
    return { required: [TAG], properties: { [TAG]: { anyOf, description: this.resolve(rule).description ?? '' } } };
  }

  /** Returns the entries that contain a position, from the outermost to the innermost. */
  trail(text: string, root: YamlNode | null, position: number): Step[] {
    const steps: Step[] = [];
    for (let [parent, rule] = [root, this.root]; parent !== null; ) {
      const entry = parent.entries.find(({ from, to }) => from <= position && position < to);
      if (entry === undefined) break;
      const parentRule = parent.kind === 'map' ? this.object(rule, text, parent) : rule;
      rule = parent.kind === 'map' ? propertyOf(parentRule, entry.key) : (this.items(rule) ?? UNKNOWN);
      steps.push({ parent, parentRule, entry, rule });
      parent = entry.value;
    }
    return steps;
  }
}
