/** Plans the files, masks and commands of `coreos.units`. docs/rules/cloud-config.md §6. */
import { cleanGoPath } from '@cluster/go-text'
import { isNetworkUnit } from './check-config.ts'
import { isUnitCommand, type UnitEntry } from './fields.ts'
import type { ProvisioningStep, WriteFileStep } from './step.ts'

/**
 * Writes all files first, then reloads once, then runs the commands, because any unit may depend on the others.
 *
 * @param written the document's other files, which are written before these steps
 */
export function planUnits(units: readonly UnitEntry[], written: readonly WriteFileStep[]): readonly ProvisioningStep[] {
  const named = units.flatMap((unit) => (unit.name === undefined ? [] : [{ ...unit, name: unit.name }]))
  const masked = new Set(named.filter(({ mask }) => mask === true).map(({ name }) => name))
  const files = named.flatMap((unit) => unitFiles(unit, masked))
  const commands = named.flatMap(({ name, command = '' }): readonly ProvisioningStep[] =>
    isNetworkUnit(name) || !isUnitCommand(command) ? [] : [{ kind: 'command-unit', command, unit: name }],
  )
  const hasNewFiles = [...written, ...files].some((step) => step.kind === 'write-file' && isUnitFile(step.path))
  return [
    ...files,
    ...(hasNewFiles ? [{ kind: 'reload-systemd' } as const] : []),
    ...(named.some(({ name }) => isNetworkUnit(name))
      ? [{ kind: 'command-unit', command: 'restart', unit: 'systemd-networkd.service' } as const]
      : []),
    ...commands,
  ]
}

/** Whether systemd needs a reload to see a change to this path. */
const isUnitFile = (path: string): boolean => /^\/(etc|run|lib|usr\/lib)\/systemd\/(system|network)\//.test(path)

type NamedUnit = UnitEntry & { readonly name: string }

function unitFiles(unit: NamedUnit, masked: ReadonlySet<string>): readonly ProvisioningStep[] {
  const { name, runtime: isRuntime = false } = unit
  const folder = `${isRuntime ? '/run' : '/etc'}/systemd/${isNetworkUnit(name) ? 'network' : 'system'}`
  const path = cleanGoPath(`${folder}/${name}`)
  const steps: ProvisioningStep[] = []
  if (unit.content !== undefined) steps.push({ kind: 'write-file', path, text: unit.content, mode: 0o644 })
  for (const { name: file, content } of unit.drop_ins ?? [])
    if (file !== undefined && content !== undefined)
      steps.push({ kind: 'write-file', path: cleanGoPath(`${path}.d/${file}`), text: content, mode: 0o644 })
  if (unit.mask === true) steps.push({ kind: 'mask-unit', unit: name, path })
  // Do not unmask a unit that another entry of the document masks (docs/rules/cloud-config.md trap 16).
  else if (isRuntime && !masked.has(name)) steps.push({ kind: 'unmask-unit', unit: name, path })
  if (unit.enable === true && !isNetworkUnit(name)) steps.push({ kind: 'enable-unit', unit: name, isRuntime })
  return steps
}
