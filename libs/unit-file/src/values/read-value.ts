/**
 * Parses one assignment as systemd 252 does, returning the value that it keeps and its messages. Rules:
 * docs/rules/unit-files.md §1.4, §3, §4.4. Types without a parser (secure bits) are kept unchecked.
 */

import { isUnsupportedKey, obsoleteKeyWarnings } from './obsolete-keys.ts'
import { enumValueParsers } from './read-choice-value.ts'
import { dependencyParsers } from './read-dependency-value.ts'
import { deviceParsers } from './read-device-value.ts'
import { numberParsers } from './read-number-value.ts'
import { pathParsers } from './read-path-value.ts'
import { processParsers } from './read-process-value.ts'
import { resourceParsers } from './read-resource-value.ts'
import { sandboxParsers } from './read-sandbox-value.ts'
import { textParsers } from './read-text-value.ts'
import { type ParsedValue, parseAnyText, type ValueInput, type ValueParsers } from './value-parser.ts'
import { equivalentIn252 } from './values-since.ts'

/** Parses a value with the parser for its key's type. A value of a newer systemd is parsed as its equivalent in 252. */
export function readValue(given: ValueInput, systemdVersion = 252): ParsedValue {
  const input = { ...given, value: equivalentIn252(given, systemdVersion) }
  const { section, key, option } = input
  if (isUnsupportedKey(section, key)) return { findings: obsoleteKeyWarnings(key, section) }
  const parsed = (parsers[option.type] ?? parseAnyText)(input)
  // systemd warns about an obsolete key before it parses the value, but about MemoryLimit= only after it.
  if (option.replacedBy === undefined || (key === 'MemoryLimit' && parsed.values === undefined)) return parsed
  return { ...parsed, findings: [...obsoleteKeyWarnings(key), ...parsed.findings] }
}

const parsers: ValueParsers = {
  ...enumValueParsers,
  ...dependencyParsers,
  ...deviceParsers,
  ...numberParsers,
  ...pathParsers,
  ...processParsers,
  ...resourceParsers,
  ...sandboxParsers,
  ...textParsers,
}
