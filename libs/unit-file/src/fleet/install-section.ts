/** Reads the `[Install]` section of a single unit file. */
import { valueOr } from '@cluster/prelude'
import { expandInstallSpecifiers, placeholderSpecifierContext } from '../names/specifiers.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { splitWords, unquotedWordSyntax } from '../syntax/words.ts'
import { readOptionsOrEmpty } from './read-options.ts'

/** The options in the `[Install]` section. */
export const installOptions = (text: string): readonly UnitOption[] =>
  readOptionsOrEmpty(text).filter(({ section }) => section === 'Install')

/** The unit names that a key such as `WantedBy` lists, with specifiers expanded. Invalid words are left out. */
export const unitsListedInInstallKey = (
  unitName: string,
  text: string,
  key: string,
  machine = placeholderSpecifierContext,
): readonly string[] =>
  installOptions(text)
    .filter(({ name }) => name === key)
    .flatMap(({ value }) => valueOr(splitWords(value, unquotedWordSyntax), []))
    .flatMap((word) => valueOr(expandInstallSpecifiers(word, { ...machine, unitName }), []))
