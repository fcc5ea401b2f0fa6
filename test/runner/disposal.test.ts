import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import ts from 'typescript';

const ROOT = join(import.meta.dirname, '../..');

const mentions = (node, names) =>
  ts.isIdentifier(node)
    ? names.includes(node.text)
    : ts.forEachChild(node, (child) => mentions(child, names));

/** The `return` statements of async functions that call something with a resource of `using`, and do not await it. */
function earlyReturns(text) {
  const found = [];
  function visit(node, isAsync, resources) {
    if (ts.isFunctionLike(node)) {
      isAsync = Boolean(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Async);
      resources = [];
    }
    const returned = ts.isReturnStatement(node) && node.expression;
    if (isAsync && returned && ts.isCallExpression(returned) && mentions(returned, resources))
      if (!/\bawait\b|\.move\(\)/.test(returned.getText())) found.push(node.getText());
    ts.forEachChild(node, (child) => {
      visit(child, isAsync, resources);
      const list = ts.isVariableStatement(child) && child.declarationList;
      if (list && list.flags & ts.NodeFlags.Using)
        resources = [...resources, ...list.declarations.map(({ name }) => name.getText())];
    });
  }
  visit(ts.createSourceFile('file.ts', text, ts.ScriptTarget.Latest, true), false, []);
  return found;
}

test('a call on a resource of `using` is awaited before its function returns and disposes of it', () => {
  expect(earlyReturns('async function f() { await using file = open(); return file.chmod(0); }')).toEqual([
    'return file.chmod(0);',
  ]);
  const files = globSync('{apps,libs}/*/src/**/*.ts', { cwd: ROOT, exclude: ['**/gen', '**/*.test.ts'] });
  const found = files.flatMap((file) => {
    const text = readFileSync(join(ROOT, file), 'utf8');
    return /\busing \w+ =/.test(text) ? earlyReturns(text).map((statement) => `${file}: ${statement}`) : [];
  });
  expect(found).toEqual([]);
});
