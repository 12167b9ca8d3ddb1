import './secrets.css'
import { formatCount, type ValueOf } from '@cluster/cluster-view'
import { PlainTable } from '../../ui/plain-table.tsx'
import { MachineLink, UnitLink } from '../../ui/row-links.tsx'
import { StatusText } from '../../ui/status.tsx'

type Secrets = ValueOf<'secrets'>['secrets']

/** The names of secrets, and where each goes. */
export const SecretTable = ({ secrets }: { readonly secrets: Secrets }) => (
  <PlainTable
    label="Secrets"
    widths={['30%', '20%', '15%']}
    columns={['Secret', 'Version', 'Units', 'Machines']}
    rows={secrets.map(({ application, name, version, change, only, problem, units, machines }) => ({
      key: `${application}/${name}`,
      cells: [
        <div key="name">
          <span className="faint">{application}/</span>
          <b>{name}</b>
          {only && <p className="faint">{only}</p>}
          {problem && <StatusText tone="failed" word={problem} />}
        </div>,
        <div key="version">
          {version} <span className="faint">· {change}</span>
        </div>,
        <div key="units" className="chips secret-links">
          {units.items.map(({ id, text }) => (
            <UnitLink key={id} name={id} className="chip">
              {text}
            </UnitLink>
          ))}
          <Rest of={units} />
        </div>,
        <div key="machines" className="chips secret-links">
          {machines.items.map(({ id, text }) => (
            <MachineLink key={id} id={id} className="chip">
              {text}
            </MachineLink>
          ))}
          <Rest of={machines} />
        </div>,
      ],
    }))}
  />
)

const Rest = ({ of: { count, items } }: { readonly of: Secrets[number]['units'] }) =>
  (count === 0 || count > items.length) && (
    <span className="faint">{count === 0 ? 'none' : `and ${formatCount(count - items.length)} more`}</span>
  )
