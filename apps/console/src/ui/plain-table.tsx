/** The parts of the read-only screens: a short table, and the commands that change what it shows. */
import './plain-table.css'
import type { ReactNode } from 'react'
import { Command } from './command.tsx'
import { SectionHead } from './page.tsx'

type PlainTableProps = {
  readonly label: string
  readonly columns: readonly string[]
  /** Of the first columns. The others share the rest. */
  readonly widths?: readonly string[]
  readonly rows: readonly { readonly key: string; readonly cells: readonly ReactNode[] }[]
}

/** On a phone each row becomes a block, with the column's title before each cell. */
export const PlainTable = ({ label, columns, widths, rows }: PlainTableProps) => (
  <table className="plain-table" aria-label={label}>
    <thead>
      <tr>
        {columns.map((title, index) => (
          <th key={title} scope="col" style={{ width: widths?.[index] }}>
            {title}
          </th>
        ))}
      </tr>
    </thead>
    <tbody>
      {rows.map(({ key, cells }) => (
        <tr key={key}>
          {columns.map((title, index) => (
            <td key={title} data-title={title}>
              {cells[index]}
            </td>
          ))}
        </tr>
      ))}
    </tbody>
  </table>
)

type ChangeCommandsProps = { readonly changes: readonly { readonly text: string; readonly command: string }[] }

export const ChangeCommands = ({ changes }: ChangeCommandsProps) => (
  <>
    <SectionHead title="In a terminal" />
    <ul className="change-commands">
      {changes.map(({ text, command }) => (
        <li key={command}>
          <p>{text}</p>
          <Command text={command} />
        </li>
      ))}
    </ul>
  </>
)
