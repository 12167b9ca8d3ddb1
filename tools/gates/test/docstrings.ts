/**
 * Finds what the docstrings of an entry point leave out. It reads the syntax of the sources and starts no type checker,
 * which would take ten times as long.
 */
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type Ts from 'typescript'
import { sourcesBySpecifier } from './libraries.ts'

// An `import` would first scan the compiler's 9 MB for the names of its exports.
const ts: typeof Ts = createRequire(import.meta.url)('typescript')

/** The text of a source file. */
export type ReadSource = (path: string) => string

/** A number with one of these names is a duration, a size or a point in time, and needs a unit. */
const needsUnit = /^(time|timeout|delay|interval|period|duration|deadline|ttl|age|size|memory|cpu|at|since|until)$/i
const namesUnit = /second|\bms\b|minute|\bdays?\b|byte|[KMG]i?B\b|\bticks?\b|\bcores?\b|number of|how many/i
const namesErrors = /@throws|\b(throws?|rejects?)\b/i

/** Returns a function that lists the gaps of one entry point, each as `FILE:LINE NAME: what is missing`. */
export function createDocstringCheck(read: ReadSource): (entry: string) => readonly string[] {
  const parsed = new Map<string, Ts.SourceFile>()
  const parse = (path: string): Ts.SourceFile => {
    const file = parsed.get(path) ?? ts.createSourceFile(path, read(path), ts.ScriptTarget.Latest, true)
    parsed.set(path, file)
    return file
  }

  /** The top-level declaration of a name, through imports and re-exports within the repository. */
  function findDeclaration(file: Ts.SourceFile, name: string): Ts.Node | undefined {
    for (const statement of file.statements) {
      const own = declarationsOf(statement).find((declaration) => nameOf(declaration) === name)
      if (own !== undefined) return own
      const { from, specifiers } = bindingsOf(statement)
      const specifier = specifiers.find((candidate) => candidate.name.text === name)
      const path = from.startsWith('.') ? join(dirname(file.fileName), from) : sourcesBySpecifier.get(from)
      if (specifier === undefined || path === undefined) continue
      return findDeclaration(parse(path), (specifier.propertyName ?? specifier.name).text)
    }
    return undefined
  }

  /** Whether calling the function can reach a `throw` of ours outside a `try` with a `catch`. */
  function canThrow(declaration: Ts.Node, seen = new Set<Ts.Node>()): boolean {
    if (seen.has(declaration)) return false
    seen.add(declaration)
    const visit = (node: Ts.Node): boolean => {
      if (ts.isThrowStatement(node)) return !node.getText().includes('InvariantError')
      if (ts.isFunctionLike(node)) return false
      if (ts.isTryStatement(node) && node.catchClause) return visit(node.catchClause)
      const isCall = ts.isCallExpression(node) && ts.isIdentifier(node.expression)
      const callee = isCall ? findDeclaration(node.getSourceFile(), node.expression.getText()) : undefined
      return (callee !== undefined && canThrow(callee, seen)) || ts.forEachChild(node, visit) === true
    }
    const body = functionOf(declaration)?.body
    return body !== undefined && visit(body)
  }

  function* gapsOf(declaration: Ts.Node, name: string): Generator<string> {
    const docstring = docstringOf(declaration)
    if (docstring === '') yield gap(declaration, name, 'has no docstring')
    else if (canThrow(declaration) && !namesErrors.test(docstring))
      yield gap(declaration, name, 'can throw; name the error codes with @throws')
    for (const member of membersOf(declaration)) {
      const [own, label] = [docstringOf(member), `${name}.${member.name.getText()}`]
      if (isMethod(member) && own === '') yield gap(member, label, 'has no docstring')
      if (isQuantity(member) && !namesUnit.test(own + docstring))
        yield gap(member, label, 'has no unit in its name or its docstring')
    }
  }

  return (entry) => {
    const file = parse(entry)
    const names = file.statements.flatMap((statement) => {
      if (ts.isExportDeclaration(statement)) return bindingsOf(statement).specifiers.map(({ name }) => name.text)
      const exported = declarationsOf(statement).filter(
        (one) => ts.getCombinedModifierFlags(one) & ts.ModifierFlags.Export,
      )
      return exported.map(nameOf)
    })
    return names.flatMap((name) => {
      const declaration = findDeclaration(file, name)
      return declaration === undefined
        ? [`${entry} ${name}: is not declared in this repository`]
        : [...gapsOf(declaration, name)]
    })
  }
}

function gap(node: Ts.Node, name: string, missing: string): string {
  const file = node.getSourceFile()
  return `${file.fileName}:${file.getLineAndCharacterOfPosition(node.getStart()).line + 1} ${name}: ${missing}`
}

export const nameOf = ({ name }: Ts.NamedDeclaration): string => (name && ts.isIdentifier(name) ? name.text : '')

export function declarationsOf(statement: Ts.Statement): readonly Ts.NamedDeclaration[] {
  if (ts.isVariableStatement(statement)) return statement.declarationList.declarations
  const isNamed =
    ts.isFunctionDeclaration(statement) ||
    ts.isClassDeclaration(statement) ||
    ts.isTypeAliasDeclaration(statement) ||
    ts.isInterfaceDeclaration(statement)
  return isNamed ? [statement] : []
}

/** The names in the braces of an import or export, and the module that they come from. */
export function bindingsOf(node: Ts.Statement): { from: string; specifiers: readonly Ts.ImportOrExportSpecifier[] } {
  if (!ts.isImportDeclaration(node) && !ts.isExportDeclaration(node)) return { from: '', specifiers: [] }
  const bindings = ts.isImportDeclaration(node) ? node.importClause?.namedBindings : node.exportClause
  return {
    from: node.moduleSpecifier && ts.isStringLiteral(node.moduleSpecifier) ? node.moduleSpecifier.text : '',
    specifiers: bindings !== undefined && 'elements' in bindings ? bindings.elements : [],
  }
}

function functionOf(declaration: Ts.Node): Ts.FunctionLikeDeclaration | undefined {
  const node = ts.isVariableDeclaration(declaration) ? declaration.initializer : declaration
  return node && (ts.isFunctionDeclaration(node) || ts.isArrowFunction(node)) ? node : undefined
}

/** The nearest docstring, unless it is the header of the file: an empty line follows that one. */
function docstringOf(node: Ts.Node): string {
  const docstring = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)
  return docstring === undefined || node.getSourceFile().text.startsWith('\n\n', docstring.end)
    ? ''
    : docstring.getText()
}

type Member = Ts.PropertySignature | Ts.MethodSignature | Ts.MethodDeclaration

/** The properties and public methods that a declaration spells out, at any depth outside function bodies. */
function membersOf(declaration: Ts.Node): readonly Member[] {
  const members: Member[] = []
  const visit = (node: Ts.Node): void => {
    const isMember = ts.isPropertySignature(node) || ts.isMethodSignature(node) || ts.isMethodDeclaration(node)
    if (ts.isBlock(node) || ts.isObjectLiteralExpression(node) || ts.isPropertyDeclaration(node)) return
    if (isMember && !ts.isIdentifier(node.name)) return
    if (isMember) members.push(node)
    ts.forEachChild(node, visit)
  }
  visit(declaration)
  return members
}

const isMethod = (member: Member): boolean =>
  !ts.isPropertySignature(member) || /^(\(+|<.*>\().*=>/s.test(member.type?.getText() ?? '')

function isQuantity(member: Member): boolean {
  if (!ts.isPropertySignature(member)) return false
  const { name, type } = member
  const lastWord = /[A-Z]?[a-z]*$/.exec(name.getText().replace(/M(ax|in)$/, ''))?.[0] ?? ''
  return /^number( \| undefined)?$/.test(type?.getText() ?? '') && needsUnit.test(lastWord)
}
