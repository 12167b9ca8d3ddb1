/** The failures of install operations and their texts, as systemd 252 words them. */
import { simplifyPath } from '../names/path-text.ts'

/** For each failure: its errno text, and systemd's own message if it has one. `%s` stands for the unit name or path. */
const texts = {
  'alias-or-link': ['Too many levels of symbolic links', 'Refusing to operate on alias name or linked unit file: %s'],
  'bad-name': ['Structure needs cleaning', '"%s" is not a valid unit name.'],
  'bad-reference': ['Invalid cross-device link', 'Invalid unit reference %s.'],
  'bad-specifier': ['Invalid slot', 'Invalid specifier in %s.'],
  'broken-header': ['Bad message'],
  'broken-link': ['Link has been severed'],
  directory: ['Is a directory'],
  exists: ['File exists', 'File %s already exists.'],
  generated: ['Cannot assign requested address', 'Unit %s is transient or generated.'],
  invalid: ['Invalid argument'],
  masked: ['Operation not possible due to RF-kill', 'Unit file %s is masked.'],
  missing: ['No such file or directory', 'Unit file %s does not exist.'],
  'no-template': ['Identifier removed', 'Destination unit %s is a non-template unit.'],
  'too-long': ['File name too long'],
  'too-long-line': ['No buffer space available'],
  'unit-directory': ['Text file busy', 'File %s is under the systemd unit hierarchy already.'],
} as const

export type InstallFailure = keyof typeof texts

export const errnoText = (failure: InstallFailure): string => texts[failure][0]

/** systemd's error message for a failed `enable`, `link` or `mask`. `subject` is the unit name or path. */
export function installFailureMessage(failure: InstallFailure, subject: string): string {
  const [errno, message = `File %s: ${errno}`] = texts[failure]
  return message.replace('%s', () => simplifyPath(subject))
}
