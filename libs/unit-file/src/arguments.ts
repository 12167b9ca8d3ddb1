/** Checks the arguments of the public functions, for callers whose types are not checked. */
import { nearestWord } from '@cluster/prelude'
import { UnitFileError } from './errors.ts'

function describeValue(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

/** @throws UnitFileError `unit-file/invalid-argument` */
export function refuseArgument(name: string, expected: string, value: unknown, hint?: string): never {
  const message = `${name} must be ${expected}, not ${describeValue(value)}`
  throw new UnitFileError('unit-file/invalid-argument', message, { hint })
}

export function checkString(value: unknown, name: string, hint?: string): void {
  if (typeof value !== 'string') refuseArgument(name, 'a string', value, hint)
}

/** The content of a file: a string or bytes. */
export function checkContent(value: unknown, name: string): void {
  if (typeof value !== 'string' && !ArrayBuffer.isView(value)) refuseArgument(name, 'a string or a Uint8Array', value)
}

export function checkArray(value: unknown, name: string, hint?: string): void {
  if (!Array.isArray(value)) refuseArgument(name, 'an array', value, hint)
}

export function checkObject(value: unknown, name: string, hint?: string): void {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    refuseArgument(name, 'an object', value, hint)
}

/** An object of options. An unknown key is refused, because a misspelt option would be ignored. */
export function checkOptionKeys(options: object, name: string, known: readonly string[]): void {
  checkObject(options, name, `its keys are ${known.join(', ')}`)
  const unknown = Object.keys(options).find((key) => !known.includes(key))
  if (unknown === undefined) return
  const near = nearestWord(unknown, known)
  throw new UnitFileError('unit-file/invalid-argument', `unknown key “${unknown}” in ${name}`, {
    hint: near === undefined ? `its keys are ${known.join(', ')}` : `did you mean “${near}”?`,
  })
}

/** An object that another function has returned, recognized by one of its fields. */
export function checkResultOf(producer: string, field: string, value: unknown, name: string): void {
  if (typeof value === 'object' && value !== null && field in value) return
  refuseArgument(name, `the result of ${producer}()`, value)
}

/** A file given as `{ path, text }`. */
export function checkFile(file: { readonly path: unknown; readonly text: unknown }, name: string): void {
  checkObject(file, name, "write { path: 'web.service', text }")
  checkString(file.path, `${name}.path`, "the path gives the unit its name and type: 'web.service'")
  checkContent(file.text, `${name}.text`)
}

export function checkFileList(files: readonly Parameters<typeof checkFile>[0][]): void {
  checkArray(files, 'files', "write [{ path: 'web.service', text }]")
  for (const [index, file] of files.entries()) checkFile(file, `files[${index}]`)
}
