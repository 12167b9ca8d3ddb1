import { formatCount } from '@cluster/cluster-view'
import { useNavigate, useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { Command } from '../../ui/command.tsx'
import { FilterField } from '../../ui/filter-field.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { ChangeCommands } from '../../ui/plain-table.tsx'
import { Callout } from '../../ui/status.tsx'
import { SecretTable } from './secret-table.tsx'

export function SecretsScreen() {
  const { q } = useSearch({ from: '/secrets' })
  const navigate = useNavigate({ from: '/secrets' })
  const { value, error } = useView('secrets', { q })
  const aside = value && <ChangeCommands changes={value.changes} />
  return (
    <Page title="Secrets" command={value?.command} error={error} aside={aside} asideWidth={360}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.problem && (
            <div className="secret-problem">
              <Callout tone="failed">
                <p>{value.problem.title}</p>
                <p>{value.problem.text}</p>
                <Command text={value.problem.command} />
              </Callout>
            </div>
          )}
          {value.guide && <Empty {...value.guide} />}
          {value.total > 0 && (
            <div className="list-tools">
              <FilterField
                label="Filter the secrets"
                placeholder="Filter: db app:shop unit:web@* machine:fra-a1"
                value={q}
                onChange={(next) => navigate({ search: { q: next }, replace: true })}
              />
            </div>
          )}
          {value.total > 0 && value.secrets.length === 0 && <Empty title="No secret matches the filter" />}
          {value.secrets.length > 0 && <SecretTable secrets={value.secrets} />}
          {value.omitted > 0 && (
            <p className="note">{formatCount(value.omitted)} more secrets are not shown. Narrow the filter.</p>
          )}
          {value.keepers && <p className="note">{value.keepers}</p>}
        </>
      )}
    </Page>
  )
}
