/** Expressions of node features, as in `sbatch --constraint`: names, `&`, `|` and parentheses. */

export const MAX_CONSTRAINT_LENGTH = 512;
export const MAX_CONSTRAINT_DEPTH = 8;

export interface Constraint {
  /** The features that it mentions. */
  readonly names: readonly string[];
  isMetBy(features: readonly string[]): boolean;
}

type Test = Constraint['isMetBy'];

export class InvalidConstraint extends Error {}

const NAME = /^[\w.:/=-]+$/;

/** As in Slurm, `&` and `|` have the same precedence and apply from left to right, and a comma means `&`. @throws InvalidConstraint */
export function parseConstraint(text: string): Constraint {
  if (text.length > MAX_CONSTRAINT_LENGTH)
    throw new InvalidConstraint(`it has more than ${MAX_CONSTRAINT_LENGTH} characters`);
  if (/[[\]*]/.test(text)) throw new InvalidConstraint('brackets and counts are not supported');
  const tokens: string[] = text.match(/[&|,()]|[^&|,()]+/g) ?? [];
  const names = tokens.filter((token) => NAME.test(token));
  const operand = (depth: number): Test => {
    const token = tokens.shift() ?? '';
    if (NAME.test(token)) return (features) => features.includes(token);
    if (token !== '(') throw new InvalidConstraint('the name of a feature is missing or malformed');
    if (depth === MAX_CONSTRAINT_DEPTH)
      throw new InvalidConstraint(`it has more than ${MAX_CONSTRAINT_DEPTH} levels of parentheses`);
    const inner = expression(depth + 1);
    if (tokens.shift() !== ')') throw new InvalidConstraint('a parenthesis is not closed');
    return inner;
  };
  const expression = (depth: number): Test => {
    let test = operand(depth);
    while (['&', ',', '|'].includes(tokens[0])) {
      const [left, isAny, right] = [test, tokens.shift() === '|', operand(depth)];
      test = isAny ? (has) => left(has) || right(has) : (has) => left(has) && right(has);
    }
    return test;
  };
  const isMetBy = expression(0);
  if (tokens.length > 0) throw new InvalidConstraint('an operator or an opening parenthesis is missing');
  return { names, isMetBy };
}
