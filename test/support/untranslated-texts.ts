/** Follows each `Localizable` back to the literals that it is made of. It asks the type checker, which takes a minute. */

import { join, relative } from 'node:path';
import ts from 'typescript';
import { idOf, NOT_IN_THE_PORTAL, NOT_SOURCE, ROOT } from './error-texts.js';

type Literal = ts.StringLiteralLike | ts.TemplateExpression;

/** The portal words a placement's refusal from its details and a planner's from its rule, except in a drain. The others are for programs, logs or a host's terminal. */
const NOT_SHOWN =
  /policy\/src\/(balance\/|consolidate\/|power\/wake|undo\/|placement\/refusal|plan\/cluster-state)|contracts\/src\/(rpc|localizable)|\/enrolment\/|apps\/cli\/|libs\/client\/|api\/src\/(backups\/control-plane\/|drvms\/files\/batch-body|[a-z-]+\.ts)/;
/** Commands, the "or" between their options, a range of versions, and the stand-ins for a status or a node's name. */
const NOT_WORDING = /^(drvs |\$ |`--| or $|\{0\} to \{1\}$|exit \{0\}$|node \{0\}$|a fenced node$)/;
/** Of the frozen WebAssembly kinds, only whole messages are checked. */
const NOT_FOLLOWED = /libs\/webassembly\//;
const MAX_DEPTH = 6;

const hasWords = (literal: Literal): boolean =>
  /[a-z] [a-z]|[a-z]{2} \{|\} [a-z]{2}|^ [a-z]+ $/.test(idOf(literal)) && !NOT_WORDING.test(idOf(literal));

function descendants<T extends ts.Node>(root: ts.Node, isWanted: (node: ts.Node) => node is T): T[] {
  const found: T[] = [];
  const visit = (node: ts.Node): void => {
    if (isWanted(node)) found.push(node);
    ts.forEachChild(node, visit);
  };
  visit(root);
  return found;
}

function resultsOf(declaration: ts.Node | undefined): (ts.Node | undefined)[] {
  const body = (declaration as ts.FunctionLikeDeclaration | undefined)?.body;
  if (body === undefined || !ts.isBlock(body)) return [body];
  return descendants(body, ts.isReturnStatement)
    .filter((each) => ts.findAncestor(each, ts.isFunctionLike) === declaration)
    .map(({ expression }) => expression);
}

/** What the calls in a parameter's own file pass for it. */
function argumentsFor(checker: ts.TypeChecker, parameter: ts.ParameterDeclaration): (ts.Node | undefined)[] {
  const { parent } = parameter;
  const name = ts.getNameOfDeclaration(parent)?.getText();
  return descendants(parameter.getSourceFile(), ts.isCallExpression)
    .filter((call) => call.expression.getText().split('.').at(-1) === name)
    .filter((call) => checker.getResolvedSignature(call)?.declaration === parent)
    .map((call) => call.arguments[parent.parameters.indexOf(parameter)]);
}

/** What a property's own file assigns to it. */
const assignedTo = (checker: ts.TypeChecker, property: ts.PropertyDeclaration): ts.Node[] =>
  descendants(property.getSourceFile(), ts.isBinaryExpression)
    .filter(
      ({ left, operatorToken }) => operatorToken.getText() === '=' && ts.isPropertyAccessExpression(left),
    )
    .filter(({ left }) => checker.getSymbolAtLocation(left)?.valueDeclaration === property)
    .map(({ right }) => right);

/** The expressions from which the text of an expression comes. */
function partsOf(checker: ts.TypeChecker, node: ts.Node): readonly (ts.Node | undefined)[] {
  if (ts.isTemplateExpression(node)) return node.templateSpans.map(({ expression }) => expression);
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse];
  if (ts.isParenthesizedExpression(node) || ts.isAwaitExpression(node) || ts.isSpreadElement(node))
    return [node.expression];
  if (ts.isArrayLiteralExpression(node)) return node.elements;
  if (ts.isBinaryExpression(node)) {
    const operator = node.operatorToken.getText();
    return operator === '&&'
      ? [node.right]
      : ['+', '??', '||'].includes(operator)
        ? [node.left, node.right]
        : [];
  }
  if (ts.isCallExpression(node)) {
    const { expression: callee } = node;
    if (ts.isPropertyAccessExpression(callee)) {
      if (['map', 'flatMap'].includes(callee.name.text)) return resultsOf(node.arguments[0]);
      if (['filter', 'slice'].includes(callee.name.text)) return [callee.expression];
      if (callee.name.text === 'join') return [callee.expression, node.arguments[0]];
    }
    return resultsOf(checker.getResolvedSignature(node)?.declaration);
  }
  if (!ts.isIdentifier(node) && !ts.isPropertyAccessExpression(node)) return [];
  const symbol = checker.getSymbolAtLocation(node);
  const declaration = (
    symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
  )?.valueDeclaration;
  if (declaration === undefined) return [];
  if (ts.isVariableDeclaration(declaration) || ts.isPropertyAssignment(declaration))
    return [declaration.initializer];
  if (ts.isPropertyDeclaration(declaration)) return assignedTo(checker, declaration);
  return ts.isParameter(declaration) ? argumentsFor(checker, declaration) : resultsOf(declaration);
}

/** @returns each untagged literal that would stay in English, with its place */
export function untranslatedTexts(catalog: ReadonlyMap<string, string>): string[] {
  const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.json'), ts.sys.readFile);
  const { fileNames, options } = ts.parseJsonConfigFileContent(config, ts.sys, ROOT);
  const program = ts.createProgram(fileNames, options);
  const checker = program.getTypeChecker();
  const isShown = (path: string) => !NOT_SOURCE.test(path) && !NOT_SHOWN.test(path);
  const found = new Set<string>();

  /** @param isLookedUp whether the portal looks a plain string at this place up in the catalog */
  const follow = (node: ts.Node | undefined, isLookedUp: boolean, depth = 0): void => {
    if (node === undefined || depth > MAX_DEPTH) return;
    const { fileName } = node.getSourceFile();
    if (!isShown(fileName) || (depth > 0 && NOT_FOLLOWED.test(fileName))) return;
    const hasValues = ts.isTemplateExpression(node);
    if ((hasValues || ts.isStringLiteralLike(node)) && hasWords(node))
      if (hasValues || !isLookedUp || !catalog.has(node.text))
        found.add(`${relative(ROOT, fileName)}: ${idOf(node)}`);
    const isJoined = hasValues || (ts.isCallExpression(node) && node.expression.getText().endsWith('.join'));
    for (const part of partsOf(checker, node)) follow(part, isLookedUp && !isJoined, depth + 1);
  };

  const isLocalizable = (type?: ts.Type) =>
    type?.isUnion() && type.types.some(({ aliasSymbol }) => aliasSymbol?.name === 'MessageDescriptor');
  const isError = (node: ts.Node) => ts.isNewExpression(node) && node.expression.getText().endsWith('Error');
  const isTagged = (node: ts.Node) => ts.isTaggedTemplateExpression(node) && node.tag.getText() === 'msg';
  const visit = (node: ts.Node): void => {
    // The API replaces an internal error's texts by a reference to its log.
    if (ts.isNewExpression(node) && node.arguments?.[0]?.getText() === "'Internal'") return;
    if (isError(node) && NOT_IN_THE_PORTAL.test(node.getSourceFile().fileName)) return;
    if (isTagged(node.parent ?? node) && ts.isTemplateExpression(node)) {
      const translation = catalog.get(idOf(node)) ?? '';
      for (const [nth, { expression }] of node.templateSpans.entries())
        follow(expression, translation.includes(`{${nth}*}`));
    } else if (
      ts.isExpression(node) &&
      !isTagged(node.parent) &&
      isLocalizable(checker.getContextualType(node))
    )
      follow(node, true);
    ts.forEachChild(node, visit);
  };
  for (const path of fileNames.filter(isShown)) visit(program.getSourceFile(path)!);
  return [...found];
}
