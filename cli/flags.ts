/** Builders for the two kinds of flags that most commands have. */

/** A flag with a text value that you can leave out. `placeholder` names the value in the help. */
export function optionalText(placeholder: string, brief: string): OptionalTextFlag {
  return { kind: "parsed", parse: String, optional: true, placeholder, brief };
}

/** A flag without a value. It's off by default. */
export function toggle(brief: string): ToggleFlag {
  return { kind: "boolean", default: false, withNegated: false, brief };
}

interface OptionalTextFlag {
  readonly kind: "parsed";
  readonly parse: (text: string) => string;
  readonly optional: true;
  readonly placeholder: string;
  readonly brief: string;
}

interface ToggleFlag {
  readonly kind: "boolean";
  readonly default: false;
  readonly withNegated: false;
  readonly brief: string;
}
