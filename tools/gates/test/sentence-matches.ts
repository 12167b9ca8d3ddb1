/**
 * Finds the places where a program reads a sentence: it searches or cuts a value that is named like one, or it compares
 * any value with prose. It follows names within one file, and starts no type checker.
 */
import { createRequire } from 'node:module'
import type Ts from 'typescript'

// An `import` would first scan the compiler's 9 MB for the names of its exports.
const ts: typeof Ts = createRequire(import.meta.url)('typescript')

/** Fields and variables that hold sentences, or lists of them. */
const sentenceName =
  /^(message|reason|cause|hint|detail|remedy|problem|warning|note|summary|headline|waitsFor|why|advice|explanation|sentence)s?$|[a-z](Message|Reason|Hint)$/
/** A variable with one of these names may be anything, but a field is a sentence. */
const sentenceField = /^(text|next|lines|stack)$/
/** This code parses files and commands, so `text`, `lines` and several words in a pattern mean no sentence there. */
const parsers = [
  /^(apps\/cloudinit|libs\/(unit-file|quadlet|compose|cloud-config|http|linux-net|subnet|rollout\/src\/build|testing))\//,
  /\/(config-file|text-diff|directory-lint|authority-plan|mvcc-checker)\.ts$/,
]
/** These hold codes and commands, which may have several words. */
const codeName = /^(kind|type|name|command)$/
/** Elsewhere, `text` is a unit file if it is searched for the name of a setting or a section. */
const setting = /^(\[X-Fleet\]|Secret|(\/\W*)?([A-Z][a-z]+){2,}([|=].+)?)$/
/** These never hold a code, so even a comparison with one word reads a sentence. */
const neverCode = /^(message|hint|headline|summary)$/
const renderer =
  /^(describe[A-Z]\w*|errorMessage|messageOf|stepWaitsOf|(verdict|reboot|remedy|wait|reason|problem)Text|render\w*(Reason|Failure|Outcome|Remedy))$/
const errorName = /^(e|err|error|thrown)$/

const searches = /^(includes|startsWith|endsWith|indexOf|lastIndexOf|search|match|matchAll|split|replace|replaceAll)$/
const cuts = /^(slice|substring|substr)$/
/** Methods whose result has the words of their receiver. */
const conversions =
  /^(to(Locale)?(Lower|Upper)Case|toString|trim\w*|normalize|slice|substring|split|replace\w*|join|at|concat|find|filter)$/
const iterations = /^(some|every|find\w*|filter|map|flatMap|forEach)$/

const prose = /(?<![\w/.=$-])[A-Za-z]?[a-z]+[,:]? [A-Za-z]{2}/
/** Patterns that only lay a text out: line breaks and white space. */
const layout = /^([\r\n\t]+|\/(\\[nrst]|[[\]^$+*?|])+\/\w*)$/
/** A replacement that has none of these only escapes characters. */
const wordsOrWildcard = /(?<![\\{/]\w*)[a-z]{2}|^\/\w\w|\\b|\.[*+]|\[\^|: /i

/** Where the value of a variable comes from: an expression, or the field that it was destructured from. */
type Origin = Ts.Node | string
const imported = '(imported)'

/** The places in a source file that read a sentence. */
export function findSentenceMatches(path: string, source: string): readonly { line: number; code: string }[] {
  const file = ts.createSourceFile(
    path,
    source,
    { languageVersion: ts.ScriptTarget.Latest, jsDocParsingMode: ts.JSDocParsingMode.ParseNone },
    true,
  )
  const nodes: Ts.Node[] = []
  const visit = (node: Ts.Node): void => {
    if (ts.isToken(node) || ts.isTypeNode(node)) return
    nodes.push(node)
    ts.forEachChild(node, visit)
  }
  visit(file)
  const isParser = parsers.some((each) => each.test(path))
  return nodes.filter(createMatchTest(indexOrigins(nodes), isParser)).map((node) => ({
    line: file.getLineAndCharacterOfPosition(node.getStart()).line + 1,
    code: node.getText().replaceAll(/\s+/g, ' '),
  }))
}

function createMatchTest(
  originsOf: (name: Ts.Identifier) => readonly Origin[],
  isParser: boolean,
): (node: Ts.Node) => boolean {
  /** A value, and everything that it may be made of. */
  function trace(node: Ts.Node | undefined): readonly Origin[] {
    const found = new Set<Origin>(node && [node])
    for (const each of found) {
      if (typeof each === 'string') continue
      // A function or an object of this file may pass a field on under another name.
      if ((ts.isCallExpression(each) || ts.isPropertyAccessExpression(each)) && ts.isIdentifier(each.expression))
        for (const origin of originsOf(each.expression)) {
          const passed = ts.isCallExpression(each) ? resultOf(origin) : fieldOf(origin, nameOf(each))
          if (passed && ts.isPropertyAccessExpression(passed)) found.add(passed)
        }
      for (const origin of ts.isIdentifier(each) ? originsOf(each) : partsOf(each)) found.add(origin)
    }
    return [...found]
  }
  const isNamedSentence = (node: Ts.Node | undefined) => trace(node).some(namesSentence)
  const isSentence = (node: Ts.Node | undefined) =>
    isNamedSentence(node) || (!isParser && trace(node).some(isSentenceField))
  const literalsOf = (node: Ts.Node | undefined) => trace(node).flatMap(literalOf)
  const isProse = (node: Ts.Node | undefined) =>
    literalsOf(node).some((text) => prose.test(text.replaceAll(/\\s[+*]?/g, ' ').replaceAll(/\\b|^\/|[()]/g, '')))

  const isConstant = (node: Ts.Node) => trace(node).slice(0, 2).flatMap(literalOf).some(Boolean)
  const isNeverCode = (node: Ts.Node | undefined) => trace(node).some(namesMessage)

  function isSearch(subject: Ts.Node | undefined, pattern: Ts.Node | undefined): boolean {
    if (pattern === undefined || literalOf(pattern).some((text) => layout.test(text))) return false
    if (literalOf(pattern).some((text) => setting.test(text))) return isNamedSentence(subject)
    const isCode = [subject ?? '', pattern].some((each) => codeName.test(nameOf(each)))
    return isSentence(subject) || (!isParser && !isCode && isProse(pattern))
  }

  /** Replacing a value, such as an ID by a name, works with any wording. An imported constant may be words. */
  const mayBeWords = (pattern: Ts.Node): boolean =>
    literalsOf(pattern).some((text) => wordsOrWildcard.test(text)) || trace(pattern).includes(imported)

  /** A cut at 0 shortens a text, and one at 1 changes its first letter. */
  const isCut = (subject: Ts.Node, start: Ts.Node): boolean =>
    !/^[01]$/.test(start.getText()) &&
    isSentence(subject) &&
    !trace(subject).some((each) => /(s|summary)$/.test(nameOf(each)))

  /** Two sentences may be compared with each other, because a rewording changes both. */
  function isComparison(subject: Ts.Node, other: Ts.Node): boolean {
    if ([subject, other].some((node) => /^(undefined|null|false|''|"")$/.test(node.getText()))) return false
    if (codeName.test(nameOf(subject)) || literalOf(subject).length > 0) return false
    const isFixed = isConstant(other) || trace(other)[1] === imported
    if (!isFixed && isSentence(other) && isSentence(subject)) return false
    if (isProse(other)) return isSentence(subject) || (isConstant(other) && !isProse(subject))
    return isNeverCode(subject) && isFixed
  }

  function isPattern(node: Ts.Node): boolean {
    if (!ts.isObjectLiteralExpression(node)) return isProse(node)
    return node.properties
      .filter(ts.isPropertyAssignment)
      .some(({ name, initializer }) => neverCode.test(nameOf(name)) || isPattern(initializer))
  }

  function isMatchingCall({ expression: callee, arguments: all }: Ts.CallExpression): boolean {
    const method = nameOf(callee)
    const receiver = receiverOf(callee)
    const [first, second] = all
    if (first === undefined) return false
    if (method === 'match' && receiver === undefined) return second === undefined && isNeverCode(first)
    if (method === 'with' || method === 'isMatching')
      return all.filter((each) => !ts.isFunctionLike(each)).some(isPattern)
    if (receiver === undefined) return false
    if (method === 'test' || method === 'exec') return isSearch(first, receiver)
    if (method === 'call') return searches.test(nameOf(receiver)) && isSearch(first, second)
    if (method === 'is' || method === 'localeCompare') return all.some(isProse)
    if (cuts.test(method)) return isCut(receiver, first)
    if (method.startsWith('replace') && !mayBeWords(first)) return false
    const isLookup = /^(has|get|includes|indexOf)$/.test(method) && literalsOf(receiver).some((text) => /\w/.test(text))
    if (isLookup && (isProse(receiver) ? isSentence(first) : isNeverCode(first))) return true
    return searches.test(method) && isSearch(receiver, first)
  }

  return (node) => {
    if (ts.isCallExpression(node)) return isMatchingCall(node)
    if (ts.isCaseClause(node)) return isComparison(node.parent.parent.expression, node.expression)
    if (ts.isElementAccessExpression(node)) return !isParser && neverCode.test(nameOf(node.argumentExpression))
    if (ts.isBinaryExpression(node) && operatorOf(node) === 'in') return isNeverCode(node.left)
    if (!ts.isBinaryExpression(node) || !/^[=!]==?$/.test(operatorOf(node))) return false
    return isComparison(node.left, node.right) || isComparison(node.right, node.left)
  }
}

const operatorOf = ({ operatorToken }: Ts.BinaryExpression): string => ts.tokenToString(operatorToken.kind) ?? ''

const receiverOf = (node: Ts.Node): Ts.Node | undefined =>
  ts.isPropertyAccessExpression(node) || ts.isElementAccessExpression(node) ? node.expression : undefined

/** The name of a variable or a field; `''` for another expression. */
function nameOf(origin: Origin): string {
  if (typeof origin === 'string') return origin
  if (ts.isIdentifier(origin)) return origin.text
  if (ts.isPropertyAccessExpression(origin)) return origin.name.text
  return (ts.isElementAccessExpression(origin) && literalOf(origin.argumentExpression)[0]) || ''
}

function namesSentence(origin: Origin): boolean {
  const name = nameOf(origin)
  if (typeof origin !== 'string' && ts.isCallExpression(origin)) return renderer.test(nameOf(origin.expression))
  return sentenceName.test(name) || (isVariable(origin) && errorName.test(name))
}

function namesMessage(origin: Origin): boolean {
  if (typeof origin !== 'string' && ts.isCallExpression(origin)) return renderer.test(nameOf(origin.expression))
  if (typeof origin === 'string' || !/^(text|word)$/.test(nameOf(origin))) return neverCode.test(nameOf(origin))
  return /^(e|events?|row|reason|problem|refusal|status)$/.test(nameOf(receiverOf(origin) ?? ''))
}

/** What a function returns in its last statement. */
function resultOf(origin: Origin): Ts.Node | undefined {
  if (typeof origin === 'string' || !(ts.isArrowFunction(origin) || ts.isFunctionDeclaration(origin))) return undefined
  if (origin.body === undefined || !ts.isBlock(origin.body)) return origin.body
  return origin.body.statements.findLast(ts.isReturnStatement)?.expression
}

/** The value that an object literal gives to a field. */
function fieldOf(origin: Origin, field: string): Ts.Node | undefined {
  if (typeof origin === 'string' || !ts.isObjectLiteralExpression(origin)) return undefined
  return origin.properties.filter(ts.isPropertyAssignment).find(({ name }) => nameOf(name) === field)?.initializer
}

const isVariable = (origin: Origin): boolean => typeof origin !== 'string' && ts.isIdentifier(origin)
const isSentenceField = (origin: Origin): boolean => !isVariable(origin) && sentenceField.test(nameOf(origin))

function literalOf(origin: Origin): readonly string[] {
  if (typeof origin === 'string') return []
  if (ts.isTemplateExpression(origin))
    return [origin.head.text, ...origin.templateSpans.map(({ literal }) => literal.text)]
  return ts.isStringLiteralLike(origin) || ts.isRegularExpressionLiteral(origin) ? [origin.text] : []
}

/** The expressions whose words the value of this one has. */
function partsOf(node: Ts.Node): readonly Ts.Node[] {
  if (ts.isParenthesizedExpression(node) || ts.isAssertionExpression(node) || ts.isSatisfiesExpression(node))
    return [node.expression]
  if (ts.isNonNullExpression(node) || ts.isAwaitExpression(node) || ts.isSpreadElement(node)) return [node.expression]
  if (ts.isElementAccessExpression(node)) return nameOf(node) === '' ? [node.expression] : []
  if (ts.isPropertyAccessExpression(node)) return nameOf(node) === 'text' ? [node.expression] : []
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse]
  if (ts.isBinaryExpression(node) && operatorOf(node) === '&&') return [node.right]
  if (ts.isBinaryExpression(node)) return /^(\?\?|\|\||\+)$/.test(operatorOf(node)) ? [node.left, node.right] : []
  if (ts.isTemplateExpression(node)) return node.templateSpans.map(({ expression }) => expression)
  if (ts.isArrayLiteralExpression(node)) return node.elements
  if (ts.isArrowFunction(node)) return [resultOf(node) ?? node.body]
  if (!ts.isCallExpression(node) && !ts.isNewExpression(node)) return []
  const name = nameOf(node.expression)
  if (/^(String|RegExp|Set|Map|stringify|union|regex|map|flatMap)$/.test(name)) return node.arguments ?? []
  const receiver = receiverOf(node.expression)
  return receiver !== undefined && conversions.test(name) ? [receiver] : []
}

/** Returns a function that lists what a variable or a parameter is given anywhere in its file. */
function indexOrigins(nodes: readonly Ts.Node[]): (name: Ts.Identifier) => Origin[] {
  const scopes = new Map<Ts.Node | undefined, Map<string, Origin[]>>()
  const isScope = (node: Ts.Node) =>
    ts.isBlock(node) || ts.isFunctionLike(node) || ts.isForOfStatement(node) || ts.isSourceFile(node)
  const originsOf = (name: Ts.Identifier): Origin[] =>
    scopes.get(ts.findAncestor(name, (node) => scopes.get(node)?.has(name.text) === true))?.get(name.text) ?? [imported]

  function assign(target: Ts.Node | undefined, origin: Origin | undefined): void {
    if (target === undefined || origin === undefined) return
    if (ts.isIdentifier(target)) originsOf(target).push(origin)
    if (!ts.isArrayBindingPattern(target)) return
    const items = typeof origin !== 'string' && ts.isArrayLiteralExpression(origin) ? origin.elements : []
    for (const [at, element] of target.elements.entries())
      if (ts.isBindingElement(element)) assign(element.name, items[at] ?? origin)
  }

  function pass(callee: Ts.Node | undefined, values: readonly (Ts.Node | undefined)[]): void {
    const target = callee && ts.isIdentifier(callee) ? originsOf(callee)[0] : callee
    if (typeof target !== 'object' || !ts.isFunctionLike(target)) return
    for (const [at, { name }] of target.parameters.entries()) assign(name, values[at])
  }

  const declarations = nodes.filter(
    (node) =>
      ts.isVariableDeclaration(node) ||
      ts.isBindingElement(node) ||
      ts.isParameter(node) ||
      ts.isFunctionDeclaration(node),
  )
  for (const { name, parent } of declarations) {
    const scope = ts.findAncestor(parent, isScope)
    if (name && ts.isIdentifier(name)) scopes.set(scope, (scopes.get(scope) ?? new Map()).set(name.text, []))
  }
  for (const node of declarations) {
    assign(node.name, ts.isFunctionDeclaration(node) ? node : node.initializer)
    if (ts.isBindingElement(node) && ts.isObjectBindingPattern(node.parent))
      assign(node.name, nameOf(node.propertyName ?? node.name))
    if (ts.isVariableDeclaration(node) && ts.isForOfStatement(node.parent.parent))
      assign(node.name, node.parent.parent.expression)
  }
  for (const node of nodes) {
    if (ts.isBinaryExpression(node) && /^(\?\?|\|\||\+)?=$/.test(operatorOf(node))) assign(node.left, node.right)
    if (!ts.isCallExpression(node)) continue
    pass(node.expression, node.arguments)
    if (iterations.test(nameOf(node.expression))) pass(node.arguments[0], [receiverOf(node.expression)])
  }
  return originsOf
}
