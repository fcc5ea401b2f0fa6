import { joinMessages, type Localizable, msg, reviveMessage } from '@drvs/contracts';
import type { $ZodIssue } from 'zod/v4/core';

/** A schema may give a message of its own instead, which is looked up as it is. */
const ZOD_WORDING = /^(Too|Invalid|Unrecognized) /;

/** What zod reports, with the limit or the expected value apart from the words. A union reports each alternative. */
export function issueText(issue: $ZodIssue): Localizable {
  const { code, message } = issue;
  if (code === 'invalid_union') {
    const texts = issue.errors.flatMap(([first]) =>
      first ? [first.path.reduceRight((text, key) => msg`${String(key)}: ${text}`, issueText(first))] : [],
    );
    return joinMessages([...new Map(texts.map((text) => [String(text), text])).values()], '; or ') || message;
  }
  if (code === 'invalid_type' && !message.endsWith('received undefined')) {
    const text = msg`Invalid input: expected ${issue.expected}, received ${message.split(' ').at(-1)}`;
    return reviveMessage(message, text);
  }
  const value = valueIn(issue);
  if (value === undefined || !message.includes(value)) return message;
  return reviveMessage(message, { id: message.replace(value, '{0}'), values: [value] });
}

function valueIn(issue: $ZodIssue): string | undefined {
  if (!ZOD_WORDING.test(issue.message)) return undefined;
  if (issue.code === 'too_big') return String(issue.maximum);
  if (issue.code === 'too_small') return String(issue.minimum);
  if (issue.code === 'invalid_type') return issue.expected;
  if (issue.code === 'invalid_format') return issue.pattern;
  if (issue.code === 'invalid_value') return issue.values.map((value) => JSON.stringify(value)).join('|');
  if (issue.code === 'unrecognized_keys') return issue.keys.map((key) => `"${key}"`).join(', ');
  return undefined;
}
