/** Checks the arguments of the public functions, for callers whose types are not checked. */
import { type ArgumentRule, argumentRules, createArgumentChecker } from '@cluster/prelude'
import { UnitFileError } from './errors.ts'

/** Throws `unit-file/invalid-argument`. */
export const check = /* @__PURE__ */ createArgumentChecker(
  (message) => new UnitFileError('unit-file/invalid-argument', message),
)

/** The content of a file. */
export const contentRule: ArgumentRule = {
  expected: 'a string or a Uint8Array',
  test: (value) => typeof value === 'string' || ArrayBuffer.isView(value),
}

export const checkString = (name: string, value: unknown): void => check.argument(name, value, argumentRules.string)

export const checkArray = (name: string, value: unknown, expected: string): void =>
  check.argument(name, value, { expected: `an array of ${expected}`, test: Array.isArray })

export const checkParsedFile = (file: unknown): void =>
  check.argument('file', file, argumentRules.having('the result of parseUnitFile()', 'blocks'))

/** A file given as `{ path, text }`. */
export const checkFile = (name: string, file: unknown, text = contentRule): void =>
  check.members(name, file, { path: argumentRules.string, text })

export function checkFileList(files: readonly unknown[], text = contentRule): void {
  checkArray('files', files, '{ path, text }')
  for (const [index, file] of files.entries()) checkFile(`files[${index}]`, file, text)
}
