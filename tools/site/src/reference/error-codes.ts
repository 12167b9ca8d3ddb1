/** The error codes of all packages, from the unions named `…ErrorCode` and the comments on their members. */
import { blocks, code, groupBy, type Page, table } from '../page.ts'
import type { Repository } from '../repository.ts'

type ErrorCode = { readonly name: string; readonly meaning: string }

const union = /(?<=\btype \w+ErrorCode =).*(?:\n+ .*)*/g
/** Unions of a protocol's own codes, such as etcd's, have no `package/` prefix and are left out. */
const member = /(?:\/\*\*((?:(?!\*\/).)*)\*\/[\s|]*)?'([a-z-]+\/[a-z-]+)'/gs
const thrown = /(?<=(?:new \w+Error(?:<\w+>)?|\bsuper)\(\s*')[a-z-]+\/[a-z-]+(?=')/g

/** @throws Error if a code has no comment, begins with the same sentence as another, or is in no union */
export function errorCodesPage({ files, read }: Pick<Repository, 'files' | 'read'>): Page {
  const sources = files
    .filter((path) => /^(libs|libs\/internal|apps)\/[^/]+\/src\/.*(?<!\.test)\.ts$/.test(path))
    .map(read)
  const codes = sources.flatMap(declaredCodes).sort((one, other) => one.name.localeCompare(other.name, 'en'))
  const problems = findProblems(codes, new Set(sources.flatMap((source) => source.match(thrown) ?? [])))
  if (problems.length > 0)
    throw new Error(`Each error code needs its own comment, in a union named …ErrorCode:\n${problems.join('\n')}`)
  const sections = groupBy(codes, ({ name }) => name.replace(/\/.*/, '')).map(([prefix, group]) =>
    blocks(
      `## ${prefix}`,
      table(
        ['Code', 'Meaning'],
        group.map(({ name, meaning }) => [code(name), meaning]),
      ),
    ),
  )
  const markdown = blocks(
    '# Error codes',
    'Each library throws its own error class, such as `KvError`, when a disk, the network or a peer fails, or when an argument is invalid. The error has a `code`, a `message`, and often a `hint` that says what to do. Codes never change, so recognize an error by its code.',
    ...sections,
  )
  return { route: 'reference/error-codes', markdown }
}

const declaredCodes = (source: string): readonly ErrorCode[] =>
  [...(source.match(union) ?? []).join('\n').matchAll(member)].map(([, comment = '', name = '']) => ({
    name,
    meaning: comment
      .replaceAll(/\s*\n\s*\*? ?/g, ' ')
      .replaceAll(/\{@link (.*?)\}/g, '`$1`')
      .trim(),
  }))

/** Later sentences may be shared: they say what has happened to the request, such as "Nothing was written." */
function findProblems(codes: readonly ErrorCode[], thrownCodes: ReadonlySet<string>): readonly string[] {
  const undeclared = [...thrownCodes].filter((name) => !codes.some((one) => one.name === name))
  const bySentence = groupBy(codes, ({ meaning }) => meaning.replace(/\.( .*)?$/, ''))
  return [
    ...undeclared.map((name) => `${name}: in no union`),
    ...bySentence.flatMap(([sentence, group]) => {
      const names = group.map(({ name }) => name).join(', ')
      if (sentence === '') return [`${names}: no comment`]
      return group.length > 1 ? [`${names}: the same first sentence`] : []
    }),
  ]
}
