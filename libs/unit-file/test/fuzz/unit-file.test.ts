import { fuzz } from '@cluster/testing/support/fuzz'
import { lintExamples } from '@cluster/testing/support/lint-examples'
import { expect } from 'vitest'
import { lintUnit, parseUnitFile, renderUnitFile } from '../../src/index.ts'
import {
  checkRequirements,
  encodeText,
  hashOptions,
  lintCatalogue,
  readOptions,
  readRequirements,
  renderOptions,
} from '../../src/internal.ts'

const latin1 = (text: string | Uint8Array): string =>
  Buffer.from(typeof text === 'string' ? encodeText(text) : text).toString('latin1')
const texts = lintCatalogue.flatMap(({ id }) =>
  [...lintExamples[id].bad, ...lintExamples[id].good].map(({ text }) => latin1(text)),
)

fuzz(import.meta.url, {
  // One that does not fit is an example of its own: long lines are refused before they are read.
  examples: texts.filter((text) => text.length < 4096),
  words: ['\n', '\r\n', '\\\n', '[', ']', '=', '%', '%%', '"', "'", '\\x', '\\u00e9', '#', ';', '\0', '\xff', '@', '*'],
  check: (input) => {
    const bytes = Buffer.from(input, 'latin1')
    const file = parseUnitFile(bytes)
    expect(latin1(renderUnitFile(file))).toBe(input)
    const findings = lintUnit({ path: 'x@.service', text: bytes })
    for (const rules of ['cluster', 'fleet'] as const) {
      const options = readOptions(bytes, rules)
      if (!options.ok) continue
      readRequirements('x@1.service', options.value, rules)
      expect(hashOptions(options.value)).toBeDefined()
      expect(renderOptions(options.value)).toBeTypeOf('string')
      checkRequirements('x@1.service', options.value)
    }
    return findings.map(({ id }) => id).join()
  },
})
