import { guides, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { useView } from '../../data/hooks.ts'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { RolloutBar } from '../../ui/rollout-bar.tsx'
import { StatusText } from '../../ui/status.tsx'
import { type Column, firstWindow, VirtualTable } from '../../ui/virtual-table.tsx'

type Row = NonNullable<ValueOf<'applications'>['list']['rows'][number]['row']>

const columns: readonly Column<Row>[] = [
  {
    title: 'Application',
    width: 'minmax(120px, 2fr)',
    narrowWidth: 'minmax(0, 1fr)',
    cell: ({ name }) => (
      <Link to="/applications/$name" params={{ name }} className="truncate" tabIndex={-1}>
        <b>{name}</b>
      </Link>
    ),
  },
  {
    title: 'Health',
    width: '110px',
    narrowWidth: '116px',
    cell: ({ status }) => <StatusText {...status} />,
  },
  {
    title: 'Instances',
    width: 'minmax(0, 4fr)',
    cell: ({ progress, text, reason }) => (
      <>
        <RolloutBar progress={progress} />
        <span className="truncate soft" title={reason}>
          {text}
          {reason && <span className="faint"> · {reason}</span>}
        </span>
      </>
    ),
  },
  { title: 'Last update', width: '120px', cell: ({ update }) => <StatusText {...update} /> },
  { title: 'Revision', width: '80px', narrowWidth: '68px', isNumeric: true, cell: ({ revision }) => revision },
  {
    title: 'Applied',
    width: '170px',
    isNumeric: true,
    cell: ({ age, user }) => <span className="truncate faint">{`${age} ago by ${user}`}</span>,
  },
]

export function ApplicationsScreen() {
  const [window, setWindow] = useState(firstWindow)
  const { value, error } = useView('applications', { window })
  const navigate = useNavigate()
  return (
    <Page title="Applications" command={value?.command} error={error}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.list.total === 0 ? (
            <Empty {...guides.firstApplication} />
          ) : (
            <VirtualTable
              label="Applications"
              columns={columns}
              list={value.list}
              onWindow={setWindow}
              onOpen={({ name }) => navigate({ to: '/applications/$name', params: { name } })}
            />
          )}
        </>
      )}
    </Page>
  )
}
