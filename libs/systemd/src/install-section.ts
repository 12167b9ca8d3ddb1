/** Reads the `[Install]` section of a unit file. */
import {
  anyMachine,
  expandInstallSpecifiers,
  plainWords,
  readOptions,
  splitWords,
  type UnitOption,
} from '@cluster/unit-file'

const installOptions = (text: string): readonly UnitOption[] => {
  const options = readOptions(text)
  return options.ok ? options.value.filter(({ section }) => section === 'Install') : []
}

/** The `[Install]` section in a normalized form for comparison; `''` if there is none. */
export const installSection = (text: string): string =>
  installOptions(text)
    .map(({ name, value }) => `${name}=${value}`)
    .join('\n')

/** The names in `Alias=`, with specifiers expanded. */
export const installAliases = (unitName: string, text: string): readonly string[] =>
  installOptions(text)
    .filter(({ name }) => name === 'Alias')
    .flatMap(({ value }) => {
      const words = splitWords(value, plainWords)
      return words.ok ? words.value : []
    })
    .flatMap((word) => {
      const expanded = expandInstallSpecifiers(unitName, word, anyMachine)
      return expanded.ok ? [expanded.value] : []
    })
