import './store.css'
import { formatCount, guides, type Status } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { Command } from '../../ui/command.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ChangeCommands, PlainTable } from '../../ui/plain-table.tsx'
import { Callout, ToneIcon } from '../../ui/status.tsx'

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
            {value.problems.map(({ tone, message, reasons, remedy }) => (
              <Callout key={message} tone={tone}>
                <p>{message}</p>
                {reasons.map((reason) => (
                  <p key={reason}>{reason}</p>
                ))}
                {remedy && <Remedy {...remedy} />}
              </Callout>
            ))}
            {value.moreProblems > 0 && (
              <p className="faint">
                <code>fleetctl status</code> lists {formatCount(value.moreProblems)} more.
              </p>
            )}
            {value.advice.map((remedy) => (
              <div key={remedy.text}>
                <Remedy {...remedy} />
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

const Remedy = ({ text, command }: { readonly text: string; readonly command: string | undefined }) => (
  <>
    {text && (
      <p className="soft">
        {text}
        {command !== undefined && ':'}
      </p>
    )}
    {command !== undefined && <Command text={command} />}
  </>
)

type Subject = { readonly name: string; readonly machineId: string | undefined; readonly status: Status }

const toRow = (key: string, { name, machineId: id, status }: Subject, detail: string) => ({
  key,
  cells: [
    <b key="name">
      {id === undefined ? (
        name
      ) : (
        <Link to="/machines/$id" params={{ id }}>
          {name}
        </Link>
      )}
    </b>,
    <span key="state" className="row" data-tone={status.tone}>
      <ToneIcon tone={status.tone} />
      {status.word}
    </span>,
    <span key="detail" className="soft">
      {detail}
    </span>,
  ],
})
