/**
 * Parses one assignment as systemd 252 does, returning the value that it keeps and its messages. Rules:
 * docs/rules/unit-files.md §1.4, §3, §4.4. Types without a parser (secure bits) are kept unchecked.
 */
import { isUnsupported, resetFindings } from './obsolete-keys.ts'
import { choiceReaders } from './read-choice-value.ts'
import { dependencyReaders } from './read-dependency-value.ts'
import { deviceReaders } from './read-device-value.ts'
import { numberReaders } from './read-number-value.ts'
import { pathReaders } from './read-path-value.ts'
import { processReaders } from './read-process-value.ts'
import { resourceReaders } from './read-resource-value.ts'
import { sandboxReaders } from './read-sandbox-value.ts'
import { textReaders } from './read-text-value.ts'
import {
  accepted,
  ignored,
  type ParsedValue,
  type Readers,
  type ValueInput,
  withSpecifiersExpanded,
} from './value-reading.ts'

/** Parses a value with the parser for its key's type. */
export function readValue(input: ValueInput): ParsedValue {
  if (isUnsupported(input.section, input.key)) return ignored(...resetFindings(input.key, input.section))
  const reader = readers[input.option.type]
  if (reader !== undefined) return reader(input)
  return input.option.specifiers ? withSpecifiersExpanded(input, accepted) : accepted(input.value)
}

const readers: Readers = {
  ...choiceReaders,
  ...dependencyReaders,
  ...deviceReaders,
  ...numberReaders,
  ...pathReaders,
  ...processReaders,
  ...resourceReaders,
  ...sandboxReaders,
  ...textReaders,
}
