/** The units and programs that a document's steps rely on, and do not provide themselves. */
import { evaluateUnit, parseUnitName } from '@cluster/unit-file'
import { templateOf } from '@cluster/unit-file/internal'
import type { ProvisioningStep } from './step.ts'

/** A unit or a program that a document uses, and that the machine must already have. */
export type Requirement = {
  readonly kind: 'unit' | 'program'
  /** A unit name, an absolute path, or the name of a program that systemd looks up. */
  readonly name: string
  /** A unit name, or `the document`. */
  readonly neededBy: string
}

/** Lists each requirement once. The caller checks which of them the machine has. */
export function listRequirements(steps: readonly ProvisioningStep[]): readonly Requirement[] {
  const files = steps.filter((step) => step.kind === 'write-file')
  const unitFiles = files.flatMap(({ path, text }) => {
    const [, unit = '', dropIn] = /\/systemd\/system\/([^/]+?)(\.d\/[^/]+\.conf)?$/.exec(path) ?? []
    if (!parseUnitName(unit).ok) return []
    return [{ unit, isDropIn: dropIn !== undefined, ...evaluateUnit(text, { unitName: unit }) }]
  })
  const ownUnits = new Set(unitFiles.filter(({ isDropIn }) => !isDropIn).map(({ unit }) => unit))
  // A program that is an argument of another command is probably installed by it: `ExecStartPre=chmod +x /opt/bin/x`.
  const commands = unitFiles.flatMap(({ unit, commands }) =>
    [...commands.values()].flat().map((one) => ({ unit, ...one })),
  )
  const isProvided = ({ kind, name }: Requirement): boolean =>
    kind === 'unit'
      ? ownUnits.has(name) || ownUnits.has(templateOf(name) ?? '') || name.endsWith('.device')
      : files.some(({ path }) => path === name || (!name.includes('/') && path.endsWith(`bin/${name}`))) ||
        (name.includes('/') &&
          commands.some(({ path, argv }) => path !== name && argv.slice(1).join(' ').includes(name)))
  const all: readonly Requirement[] = [
    ...steps.flatMap((step) =>
      step.kind === 'enable-unit' || (step.kind === 'command-unit' && !/stop|try-restart/.test(step.command))
        ? [{ kind: 'unit', name: step.unit, neededBy: 'the document' } as const]
        : [],
    ),
    ...unitFiles.flatMap(({ unit, dependencies }) =>
      ['Requires', 'Requisite', 'BindsTo']
        .flatMap((key) => dependencies.get(key) ?? [])
        // What a template requires can depend on the instance.
        .filter((name) => !(unit.includes('@.') && name.includes('@')))
        .map((name) => ({ kind: 'unit', name, neededBy: unit }) as const),
    ),
    ...commands
      .filter(({ flags }) => !flags.includes('ignore-failure'))
      .map(({ unit, path }) => ({ kind: 'program', name: path, neededBy: unit }) as const),
  ]
  return all.filter((one, at) => all.findIndex(({ name }) => name === one.name) === at && !isProvided(one))
}
