/** Finds the lines of a unit that keep data on its machine. Such a unit starts on an empty disk if it moves. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { findContainerRunCommands } from '../values/container-run.ts'

/** A place on the machine in which a unit keeps data. */
export type LocalData = {
  /** The line that declares it; the same object that was passed in. */
  readonly option: UnitOption
  /** For messages: `StateDirectory=shop`, `volume dbdata`, `/srv/db`. */
  readonly text: string
}

/** The unit's `StateDirectory=`, named volumes, and writable mounts of paths that survive a reboot. */
export const findLocalData = (options: readonly UnitOption[]): readonly LocalData[] =>
  options.flatMap((option) => (option.section === 'Service' ? dataOf(option).map((text) => ({ option, text })) : []))

function dataOf({ name, value }: UnitOption): readonly string[] {
  if (name === 'StateDirectory') return value === '' ? [] : [`${name}=${value}`]
  if (name === 'BindPaths')
    return value.split(/\s+/).flatMap((bind) => mountedData(bind.replace(/^-/, '').split(':')[0]))
  if (name !== 'ExecStart') return []
  return findContainerRunCommands(value.replaceAll('\\\n', ' ')).flatMap(({ options }) =>
    options.flatMap((word, at) => {
      const [, flag, inline] = /^(-v|--volume|--mount)(?:=(.*))?$/.exec(word) ?? []
      const spec = inline ?? options[at + 1] ?? ''
      if (flag === undefined) return []
      if (flag === '--mount') {
        const isWritable = !/(?:^|,)(?:ro|readonly)(?:=(?:true|1))?(?:,|$)/.test(spec)
        return isWritable ? mountedData(/(?:^|,)(?:source|src)=([^,]*)/.exec(spec)?.[1]) : []
      }
      const [source, target, modes = ''] = spec.split(':')
      return target === undefined || modes.split(',').includes('ro') ? [] : mountedData(source)
    }),
  )
}

function mountedData(source = ''): readonly string[] {
  if (source === '' || /^(?:%t|\/(?:var\/run|run|dev|proc|sys|tmp))(?:\/|$)/.test(source)) return []
  return [/^\w/.test(source) ? `volume ${source}` : source]
}
