import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'
import { errorCodesPage } from '../src/reference/error-codes.ts'
import { readRepository } from '../src/repository.ts'

const pageOf = (source: string): string =>
  errorCodesPage({ files: ['libs/a/src/errors.ts'], read: () => source }).markdown

it('every error code of the repository has its own meaning', () => {
  expect(errorCodesPage(readRepository(projectRoot)).markdown).toContain('`grpc/unavailable`')
})

it("lists a code with its own comment, and leaves out a protocol's codes", () => {
  const page = pageOf(
    `type AErrorCode =\n  /**\n   * It is\n   * gone.\n   */\n  | 'a/gone'\ntype BErrorCode = 'corrupt'`,
  )
  expect(page).toContain('| `a/gone` | It is gone. |')
  expect(page).not.toContain('corrupt')
})

it.each([
  ["/** Of all. */\ntype AErrorCode =\n  /** One. */\n  | 'a/one'\n  | 'a/two'", 'a/two: no comment'],
  [
    "type AErrorCode =\n  /** Gone. */\n  | 'a/one'\n  /** Gone. Retry. */\n  | 'a/two'",
    'a/one, a/two: the same first',
  ],
  ["throw new AError('a/one', 'gone')", 'a/one: in no union'],
])('refuses %j', (source, problem) => expect(() => pageOf(source)).toThrow(problem))
