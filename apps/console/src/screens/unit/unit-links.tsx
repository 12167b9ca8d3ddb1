import type { ValueOf } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'

/** The value of the view `unit` for a unit that exists. */
export type Unit = Exclude<ValueOf<'unit'>, { kind: 'unknown' }>

type MachineChipProps = { readonly id: string; readonly label: string; readonly children?: ReactNode }

export const MachineChip = ({ id, label, children }: MachineChipProps) => (
  <Link className="chip unit-chip" to="/machines/$id" params={{ id }}>
    <b>{label}</b>
    {children}
  </Link>
)

type LineProps = {
  readonly text: string
  readonly number: number | undefined
  readonly tone: 'failed' | 'waiting' | 'idle'
}

/** A line of the unit's text. Its number leads to it in the side panel. */
export const CitedLine = ({ text, number, tone }: LineProps) => (
  <span className="unit-cited">
    <code>{text}</code>
    {number !== undefined && (
      <button type="button" data-tone={tone} onClick={() => document.getElementById(`line-${number}`)?.focus()}>
        line {number}
      </button>
    )}
  </span>
)
