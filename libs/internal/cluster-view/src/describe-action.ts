/** An action in words, and as the `fleetctl` command that does the same. */
import { isTemplate, shellQuoted } from '@cluster/fleet-ops/internal'
import type { Action } from './actions.ts'
import type { Cluster } from './cluster.ts'
import { capitalize, countOf, shortUnitName } from './text.ts'

/** `title` is an imperative whose first word is the verb: `Drain fra-b1`. */
export function describeAction(cluster: Cluster, action: Action): { readonly title: string; readonly command: string } {
  const { argument } = cluster
  const verb = capitalize(action.kind)
  const named = (names: readonly string[], noun: string): string =>
    `${verb} ${names.length > 2 ? countOf(names.length, noun) : names.join(' and ')}`
  const described = (title: string, words: string, args: readonly string[] = []) => {
    const endOfFlags = args.some((arg) => arg.startsWith('-')) ? ['--'] : []
    return { title, command: ['fleetctl', words, ...endOfFlags, ...args.map(shellQuoted)].join(' ') }
  }
  switch (action.kind) {
    case 'start':
    case 'stop':
    case 'restart':
    case 'destroy':
      return described(named(action.units.map(shortUnitName), 'unit'), action.kind, action.units)
    case 'cordon':
    case 'uncordon':
    case 'drain':
      return described(named(action.machines.map(cluster.label), 'machine'), action.kind, action.machines.map(argument))
    case 'move': {
      const { unit, to, leavesData } = action
      const title = `Move ${shortUnitName(unit)}${to === undefined ? '' : ` to ${cluster.label(to)}`}`
      return described(title, leavesData ? 'move --leave-data' : 'move', [unit, ...(to ? [argument(to)] : [])])
    }
    case 'label': {
      const title = `Relabel ${cluster.label(action.machine)}`
      return described(title, 'machine label', [argument(action.machine), ...action.labels])
    }
    case 'reboot':
    case 'cancel-reboot': {
      const { machines, isAll } = action
      const [first = '', second] = machines
      const whom =
        second === undefined ? cluster.label(first) : `${isAll ? 'all ' : ''}${countOf(machines.length, 'machine')}`
      const [title, words] =
        action.kind === 'reboot' ? [`Reboot ${whom}`, 'reboot'] : [`Cancel the reboot of ${whom}`, 'reboot --cancel']
      return isAll ? described(title, `${words} --all`) : described(title, words, machines.map(argument))
    }
    case 'rebalance':
      return described(`Rebalance with ${countOf(action.moves.length, 'move')}`, rebalanceCommand(action.maxMoves))
    case 'cancel-rebalance':
      return described('End the rebalance', 'rebalance --cancel')
    case 'release-brake':
      return described('Release the brake', 'brake release')
    case 'promote':
      return described(`Promote ${action.application}`, 'promote', [`${action.application}/`])
    case 'rollback': {
      const { application, to } = action
      const title = `Roll back ${application}${to === undefined ? '' : ` to revision ${to}`}`
      return described(title, to === undefined ? 'rollback' : `rollback --to ${to}`, [`${application}/`])
    }
    case 'scale':
      return described(`Scale ${shortUnitName(action.group)} to ${action.count}`, 'scale', [
        action.group,
        `${action.count}`,
      ])
    case 'submit': {
      const isNew = action.baseHash === undefined
      const title = `${isNew ? 'Create' : 'Replace'} ${shortUnitName(action.unit)}`
      return { title, command: submitCommand(cluster, action.unit, isNew) }
    }
    default:
      return action satisfies never
  }
}

/** The words after `fleetctl`. */
export const rebalanceCommand = (maxMoves: number): string => `rebalance --max-moves ${maxMoves}`

/** The command that creates and starts a unit from its file, or replaces its text and keeps its target state. */
export function submitCommand({ units }: Cluster, unit: string, isNew: boolean): string {
  const file = shellQuoted(`./${unit}`)
  if (isNew) return `fleetctl ${isTemplate(unit) ? 'submit' : 'start'} ${file}`
  const targetState = units.get(unit)?.targetState
  return `fleetctl ${targetState === 'launched' ? 'start' : targetState === 'loaded' ? 'load' : 'submit'} --replace ${file}`
}
