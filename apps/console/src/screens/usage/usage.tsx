/** What all units or all machines use. */
import { getRouteApi } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { Headline, Page } from '../../ui/page.tsx'
import { Segmented } from '../../ui/segmented.tsx'
import { NameField } from '../logs/name-field.tsx'
import { UsageBody } from './usage-view.tsx'

const route = getRouteApi('/usage')

const subjects = [
  ['units', 'Units'],
  ['machines', 'Machines'],
] as const

export function UsageScreen() {
  const search = route.useSearch()
  const navigate = route.useNavigate()
  const of = search.of === 'machines' ? 'machines' : 'units'
  const name = of === 'units' ? search.name : undefined
  const usage = useView('usage', { of, name, sort: search.sort })
  const sources = useView('logSources', { name: undefined }).value
  const change = (changes: typeof search) =>
    navigate({ search: (before) => ({ ...before, ...changes }), replace: true })
  return (
    <Page title="Usage" command={usage.value?.command}>
      <Headline detail="Processor, memory and restarts, beside what is reserved. 100% is one core.">
        {name === undefined ? `What the ${of} use` : `What ${name} uses`}
      </Headline>
      <div className="list-tools usage-tools">
        <Segmented
          label="Show"
          options={subjects}
          value={of}
          onChange={(next) => change({ of: next === 'units' ? undefined : next })}
        />
        {of === 'units' && (
          <NameField
            key={name}
            label="Only these units"
            value={name}
            suggestions={sources ? [...sources.applications, ...sources.units] : []}
            onChange={(next) => change({ name: next })}
          />
        )}
      </div>
      <UsageBody {...usage} sort={{ by: search.sort ?? 'memory', onChange: (by) => change({ sort: by }) }} />
    </Page>
  )
}
