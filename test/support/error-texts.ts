/** The texts of the errors that can reach the portal, read from the source. A value stands as {0}, {1}, … */

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

const ROOT = join(import.meta.dirname, '../..');
const SOURCES = ['apps/api/src/**/*.ts', 'libs/{contracts,dvos,input,policy}/src/**/*.ts'];
const NOT_SOURCE = /\.test\.ts$|\/gen\/|\/testing\//;
/** Start-up, commands on the API's host, and the protocols themselves: only operators and programmers read these. */
const NOT_IN_THE_PORTAL =
  /src\/main\.ts|-main\.ts|restore-control-plane|\/server\/|\/enrolment\/|platform\/(config|database|certificates|api-processes|graphql|openapi|tls)\/|idempotency|contracts\/src\/(rpc|frames)|dvos\/src\/(linux\/)?host\/(?!pool\/pool-command)|policy\/src\/(simulation\/trace|snapshot)\//;
/** One entry of a catalog serves all of these. */
const POINTER = /^See `[^`]+`\.$/;

function templatesOf(node: ts.Node | undefined): string[] {
  if (node === undefined) return [];
  if (ts.isStringLiteralLike(node)) return [node.text];
  if (ts.isTemplateExpression(node))
    return [
      node.head.text + node.templateSpans.map(({ literal }, nth) => `{${nth}}${literal.text}`).join(''),
    ];
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse].flatMap(templatesOf);
  if (ts.isParenthesizedExpression(node)) return templatesOf(node.expression);
  if (!ts.isObjectLiteralExpression(node)) return [];
  return node.properties.flatMap((property) =>
    ts.isPropertyAssignment(property) && ['hint', 'message', 'error'].includes(property.name.getText())
      ? templatesOf(property.initializer)
      : [],
  );
}

function textsOf(node: ts.Node): string[] {
  if (ts.isNewExpression(node) && /^(Drvs|Input)Error$/.test(node.expression.getText())) {
    const [code, ...texts] = node.arguments ?? [];
    // The API replaces these by a reference to its log.
    return code?.getText() === "'Internal'" ? [] : texts.flatMap(templatesOf);
  }
  const isCheck =
    ts.isCallExpression(node) &&
    ts.isPropertyAccessExpression(node.expression) &&
    ['refine', 'regex'].includes(node.expression.name.text);
  return isCheck ? templatesOf(node.arguments[1]) : [];
}

/** @returns each text that has words of its own, with a file in which it stands */
export function errorTexts(): Map<string, string> {
  const found = new Map<string, string>();
  for (const path of globSync(SOURCES, { cwd: ROOT }).sort()) {
    if (NOT_SOURCE.test(path) || NOT_IN_THE_PORTAL.test(path)) continue;
    const source = readFileSync(join(ROOT, path), 'utf8');
    if (!/Error\(|\.(refine|regex)\(/.test(source)) continue;
    const visit = (node: ts.Node): void => {
      for (const text of textsOf(node))
        if (/[a-z]{2}/i.test(text) && !POINTER.test(text) && !found.has(text)) found.set(text, path);
      ts.forEachChild(node, visit);
    };
    visit(ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true));
  }
  return found;
}
