/** How much of a machine's capacity its units have reserved. It is what they declare, and no measurement. */

import { compareNames } from '@cluster/fleet-ops/internal'
import type { Amounts } from '@cluster/scheduler'
import { renderAmount } from '@cluster/unit-file/internal'

export type Gauge = {
  /** `memory`, `cpu`, or a name of `Resource=`. */
  readonly name: string
  readonly title: string
  /** From 0 to 1. */
  readonly share: number
  /** The share now, if `share` is that after a change. */
  readonly shareBefore?: number | undefined
  /** `3G of 14.4G`, or `2G → 3G of 14.4G`. */
  readonly text: string
  /** `210M too much`. CPU only ranks, so it has none. */
  readonly excess: string | undefined
}

const titles = new Map(Object.entries({ memory: 'Memory', cpu: 'CPU' }))

/** A name of `Resource=` may be that of a property of every object. */
const amountOf = (amounts: Amounts | undefined, name: string): number =>
  amounts !== undefined && Object.hasOwn(amounts, name) ? (amounts[name] ?? 0) : 0

const numberText = (name: string, amount: number): string =>
  name === 'cpu' ? String(amount / 100) : amount === 0 ? '0' : renderAmount(name, amount)

/** An amount with its unit: `512M`, `0.5 cores`, `2 gpu`. */
export const amountText = (name: string, amount: number): string =>
  `${numberText(name, amount)}${name === 'memory' ? '' : name !== 'cpu' ? ` ${name}` : amount === 100 ? ' core' : ' cores'}`

type Load = { readonly capacity?: Amounts | undefined; readonly allocated?: Amounts | undefined }

/** The allocated part of one amount; above 1 if the machine is overcommitted, and -1 if it has none of it. */
export const shareOf = ({ capacity, allocated }: Load, name: string): number =>
  amountOf(capacity, name) === 0 ? -1 : amountOf(allocated, name) / amountOf(capacity, name)

/**
 * Memory, CPU, and then the other amounts by name. None for a machine that reports no capacity.
 * @param before what is allocated now, if `allocated` is a prediction
 */
export function toGauges({ capacity, allocated }: Load, before?: Amounts): readonly Gauge[] {
  if (capacity === undefined) return []
  const names = Object.keys({ ...capacity, ...allocated, ...before })
  const others = names.filter((name) => !titles.has(name)).sort(compareNames)
  return [...[...titles.keys()].filter((name) => names.includes(name)), ...others].map((name) => {
    const [total, used] = [amountOf(capacity, name), amountOf(allocated, name)]
    const was = before === undefined ? used : amountOf(before, name)
    const share = (amount: number): number => (amount === 0 ? 0 : Math.min(1, amount / total))
    const change = was === used ? '' : `${numberText(name, was)} → `
    return {
      name,
      title: titles.get(name) ?? name,
      share: share(used),
      shareBefore: was === used ? undefined : share(was),
      text: `${change}${numberText(name, used)} of ${(name === 'cpu' ? amountText : numberText)(name, total)}`,
      excess: name !== 'cpu' && used > total ? `${numberText(name, used - total)} too much` : undefined,
    }
  })
}
