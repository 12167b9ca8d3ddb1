/** Reads the `[Install]` section of a single unit file. */
import { valueOr } from '@cluster/prelude'
import { optionsOfText } from '../fleet/read-options.ts'
import { anyMachine, expandInstallSpecifiers } from '../names/specifiers.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { plainWords, splitWords } from '../syntax/words.ts'

/** The options in the `[Install]` section. */
export const installOptions = (text: string): readonly UnitOption[] =>
  optionsOfText(text).filter(({ section }) => section === 'Install')

/** The unit names that a key such as `WantedBy` lists, with specifiers expanded. Invalid words are left out. */
export const installSectionNames = (
  unitName: string,
  text: string,
  key: string,
  machine = anyMachine,
): readonly string[] =>
  installOptions(text)
    .filter(({ name }) => name === key)
    .flatMap(({ value }) => valueOr(splitWords(value, plainWords), []))
    .flatMap((word) => valueOr(expandInstallSpecifiers(unitName, word, machine), []))
