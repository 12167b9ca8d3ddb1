import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { findUnwritableDirectory } from './disk-check.ts'

it('a directory that does not exist yet is judged by its parent', async () => {
  expect(await findUnwritableDirectory([join(tmpdir(), 'missing', 'too')])).toBeUndefined()
})

it('a path that cannot be written is named with its error', async () => {
  expect(await findUnwritableDirectory([tmpdir(), '/dev/null/units'])).toBe(
    '/dev/null/units cannot be written (ENOTDIR)',
  )
})
