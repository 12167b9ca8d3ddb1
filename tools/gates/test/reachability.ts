/**
 * Finds the top-level declarations that no program reaches. knip counts a use by a test, and every export of an entry, as
 * a use. This reads syntax only: a local variable with the name of a declaration counts as a use of it.
 */
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type Ts from 'typescript'
import { bindingsOf, declarationsOf, nameOf } from './docstrings.ts'

const ts: typeof Ts = createRequire(import.meta.url)('typescript')

type Module = {
  readonly declarations: readonly Ts.NamedDeclaration[]
  /** The file and the name there of each import and re-export; `*` for a namespace. */
  readonly bindings: ReadonlyMap<string, readonly [file: string, name: string]>
  /** The statements that run when the module is loaded, and its local `export { … }`. */
  readonly statements: readonly Ts.Node[]
}

export type Sources = {
  /** `undefined` for a file that is not ours. */
  readonly read: (path: string) => string | undefined
  /** The source file of each entry of a package, by its specifier. */
  readonly entries: ReadonlyMap<string, string>
}

/** Returns `FILE NAME` for each function, class and constant of `files` that the files `roots` do not reach. */
export function findUnreachable(
  { read, entries }: Sources,
  roots: readonly string[],
  files: readonly string[],
): readonly string[] {
  const resolve = (from: string, specifier: string): string =>
    specifier.startsWith('.') ? join(dirname(from), specifier) : (entries.get(specifier) ?? '')
  const modules = new Map<string, Module>()
  const reached = new Set<string>()

  function load(file: string): Module {
    const known = modules.get(file)
    if (known !== undefined) return known
    const { statements } = ts.createSourceFile(file, read(file) ?? '', {
      languageVersion: ts.ScriptTarget.Latest,
      jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
    })
    const bindings = statements
      .map(bindingsOf)
      .flatMap(({ from, specifiers }) =>
        from === ''
          ? []
          : specifiers.map(
              ({ name, propertyName = name }) => [name.text, [resolve(file, from), propertyName.text]] as const,
            ),
      )
    const namespaces = statements.filter(ts.isImportDeclaration).flatMap((statement) => {
      const names = statement.importClause?.namedBindings
      return names && ts.isNamespaceImport(names)
        ? [[names.name.text, [resolve(file, bindingsOf(statement).from), '*']] as const]
        : []
    })
    const isNamed = (statement: Ts.Statement): boolean =>
      bindingsOf(statement).from !== '' || declarationsOf(statement).some(nameOf)
    const module = {
      declarations: statements.flatMap(declarationsOf),
      bindings: new Map([...bindings, ...namespaces]),
      statements: statements.filter((each) => !isNamed(each)),
    }
    modules.set(file, module)
    return module
  }

  /** The name `''` stands for the module's statements, and `*` for all of the module. */
  function reach(file: string, name: string): void {
    if (reached.has(`${file} ${name}`)) return
    reached.add(`${file} ${name}`)
    const { declarations, bindings, statements } = load(file)
    const binding = bindings.get(name)
    if (binding !== undefined) reach(...binding)
    if (name === '*') for (const each of [...declarations.map(nameOf), ...bindings.keys()]) reach(file, each)
    for (const node of name === '' ? statements : declarations.filter((each) => nameOf(each) === name))
      visit(file, node)
    reach(file, '')
  }

  function visit(file: string, node: Ts.Node): void {
    const isImport = ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword
    const [specifier] = isImport ? node.arguments : []
    if (specifier !== undefined && ts.isStringLiteral(specifier)) reach(resolve(file, specifier.text), '*')
    else if (ts.isIdentifier(node)) reach(file, node.text)
    else if (ts.isPropertyAccessExpression(node)) {
      const [from, name] = (ts.isIdentifier(node.expression) && load(file).bindings.get(node.expression.text)) || []
      if (from !== undefined && name === '*') reach(from, node.name.text)
      else visit(file, node.expression)
    } else ts.forEachChild(node, (child) => visit(file, child))
  }

  for (const root of roots) reach(root, '*')
  return files.flatMap((file) =>
    load(file)
      .declarations.filter((each) => !ts.isTypeAliasDeclaration(each) && !ts.isInterfaceDeclaration(each))
      .map((each) => `${file} ${nameOf(each)}`)
      .filter((key) => !key.endsWith(' ') && !reached.has(key)),
  )
}
