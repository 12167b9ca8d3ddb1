import { guides } from '@cluster/cluster-view'
import { useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { FilteredList } from '../../ui/filter-field.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { ChangeCommands, PlainTable } from '../../ui/plain-table.tsx'

export function AccessScreen() {
  const { q } = useSearch({ from: '/access' })
  const { value, error } = useView('access', { q })
  const aside = value && <ChangeCommands changes={value.changes} />
  return (
    <Page title="Access" command={value?.command} error={error} aside={aside} asideWidth={400}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.total === 0 ? (
            <Empty {...guides.firstUser} />
          ) : (
            <FilteredList
              noun="user"
              placeholder="Filter: ann role:admin"
              value={q}
              shown={value.users.length}
              omitted={value.omitted}
            >
              <PlainTable
                label="Users"
                widths={['24%', '22%', '10%', '15%', '17%']}
                columns={['User', 'Roles', ...value.actions]}
                rows={value.users.map(({ name, credentials, roles, isEnforced, rights }) => ({
                  key: name,
                  cells: [
                    <div key="user">
                      <b>{name}</b>
                      <p className="faint">{credentials}</p>
                    </div>,
                    <div key="roles" className="soft">
                      {roles.join(', ') || 'none'}
                      {!isEnforced && <p data-tone="waiting">not enforced</p>}
                    </div>,
                    ...value.actions.map((action, index) => <Right key={action} right={rights[index] ?? false} />),
                  ],
                }))}
              />
            </FilteredList>
          )}
        </>
      )}
    </Page>
  )
}

const Right = ({ right }: { readonly right: boolean | readonly string[] }) =>
  right === false ? (
    <span className="row faint">
      <Icon name="close" />
      No
    </span>
  ) : (
    <span className="row">
      <Icon name="check" />
      {right === true ? 'Yes' : <code>{right.join(', ')}</code>}
    </span>
  )
