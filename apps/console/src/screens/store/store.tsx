import './store.css'
import { formatCount, guides, type Status } from '@cluster/cluster-view'
import { useView } from '../../data/hooks.ts'
import { Command } from '../../ui/command.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ChangeCommands, PlainTable } from '../../ui/plain-table.tsx'
import { MachineLink } from '../../ui/row-links.tsx'
import { Notices, StatusText } from '../../ui/status.tsx'

export function StoreScreen() {
  const { value, error } = useView('store', undefined)
  const aside = value && <ChangeCommands changes={value.changes} />
  const authority = value?.authority
  return (
    <Page title="Store" command={value?.command} error={error} aside={aside} asideWidth={400}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          <div className="store-problems">
            <Notices notices={value.problems} />
            {value.moreProblems > 0 && (
              <p className="faint">
                <code>fleetctl status</code> lists {formatCount(value.moreProblems)} more.
              </p>
            )}
            {value.advice.map(({ text, command }) => (
              <div key={text}>
                <p className="soft">{text}</p>
                {command && <Command text={command} />}
              </div>
            ))}
          </div>
          {value.members.length > 0 && (
            <>
              <SectionHead title="Members" />
              <PlainTable
                label="Members"
                columns={['Member', 'State', 'Address']}
                rows={value.members.map((member) => toRow(member.id, member, member.address))}
              />
            </>
          )}
          {authority === 'none' && (
            <>
              <SectionHead title="Certificates and backups" />
              <Empty {...guides.noAuthority} />
            </>
          )}
          {typeof authority === 'object' && (
            <>
              <SectionHead title="Nightly backups" />
              {authority.backups.length === 0 ? (
                <p className="soft">No member reports nightly backups.</p>
              ) : (
                <PlainTable
                  label="Nightly backups"
                  columns={['Member', 'State', 'Last backup']}
                  rows={authority.backups.map((backup) => toRow(backup.machineId, backup, backup.time))}
                />
              )}
              <SectionHead title="Certificates" />
              <PlainTable
                label="Certificates"
                columns={['Machine', 'State', 'Expires']}
                rows={authority.certificates.map((each) => toRow(each.machineId, each, each.time))}
              />
              <p className="note">{authority.note}</p>
            </>
          )}
        </>
      )}
    </Page>
  )
}

type Subject = { readonly name: string; readonly machineId: string | undefined; readonly status: Status }

const toRow = (key: string, { name, machineId: id, status }: Subject, detail: string) => ({
  key,
  cells: [
    <b key="name">{id === undefined ? name : <MachineLink id={id}>{name}</MachineLink>}</b>,
    <StatusText key="state" {...status} />,
    <span key="detail" className="soft">
      {detail}
    </span>,
  ],
})
