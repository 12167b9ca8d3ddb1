import { expect, it } from 'vitest'
import { describeFileError } from './file-errors.ts'

it("describes a file error with the C library's text", () =>
  expect(describeFileError('open', '/x', Object.assign(new Error('no'), { code: 'ENOENT' }))).toBe(
    'open /x: no such file or directory',
  ))
