import { useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { FilteredList } from '../../ui/filter-field.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { ChangeCommands } from '../../ui/plain-table.tsx'
import { Callout } from '../../ui/status.tsx'
import { SecretTable } from './secret-table.tsx'

export function SecretsScreen() {
  const { q } = useSearch({ from: '/secrets' })
  const { value, error } = useView('secrets', { q })
  const aside = value && <ChangeCommands changes={value.changes} />
  return (
    <Page title="Secrets" command={value?.command} error={error} aside={aside} asideWidth={360}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.problem && (
            <div className="secret-problem">
              <Callout
                tone="failed"
                lines={[value.problem.title, value.problem.text]}
                command={value.problem.command}
              />
            </div>
          )}
          {value.guide && <Empty {...value.guide} />}
          {value.total > 0 && (
            <FilteredList
              noun="secret"
              placeholder="Filter: db app:shop unit:web@* machine:fra-a1"
              value={q}
              shown={value.secrets.length}
              omitted={value.omitted}
            >
              <SecretTable secrets={value.secrets} />
            </FilteredList>
          )}
          {value.keepers && <p className="note">{value.keepers}</p>}
        </>
      )}
    </Page>
  )
}
