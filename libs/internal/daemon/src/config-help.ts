/** Renders a daemon's `--help` from its declaration. */

import { wrapText } from '@cluster/cli'
import { type ConfigDeclaration, configKeyToFlag, snakeCase } from './config-declaration.ts'

const indent = ' '.repeat(6)

export function renderHelp({ name, summary, options, environmentPrefix, defaultFile }: ConfigDeclaration): string {
  const shown = Object.entries(options).filter(([, { hidden }]) => !hidden)
  const flags = shown.map(([optionName, option]) => {
    const key = snakeCase(optionName)
    const initial = option.isSecret || option.defaultText === '' ? 'none' : option.defaultText
    return (
      entry(`${configKeyToFlag(key)}${option.isSwitch ? '' : ` ${option.placeholder}`}`, option.help) +
      `${indent}default ${initial} · ${environmentPrefix}${key.toUpperCase()} · ${key}\n`
    )
  })
  return [
    `${name}: ${summary}\n\n`,
    `Usage: ${name} [--config FILE] [flags]\n\n`,
    `Each option can be given as a flag, as an environment variable (${environmentPrefix}…),\n`,
    `or as a line key = "value" in ${defaultFile}; the first of these that is set wins.\n\n`,
    ...flags,
    entry('--config FILE', 'the configuration file'),
    entry('--version', 'print the version'),
    entry('--help', 'print this text'),
  ].join('')
}

const entry = (flag: string, help: string): string =>
  `  ${flag}\n${wrapText(help.replaceAll(/\s+/g, ' '), { width: 100, indent })}`
