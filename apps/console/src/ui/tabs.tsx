import './tabs.css'
import { type ReactNode, Suspense } from 'react'
import { Tab, TabList, TabPanel, Tabs } from 'react-aria-components'
import { Skeleton } from './page.tsx'

type PageTabsProps = {
  readonly label: string
  readonly tabs: readonly (readonly [key: string, title: string, content: ReactNode])[]
  readonly selected: string
  readonly onChange: (key: string) => void
}

/** The tabs of a screen. Only the selected one is mounted, so the others cost nothing, and its code may load on demand. */
export const PageTabs = ({ label, tabs, selected, onChange }: PageTabsProps) => (
  <Tabs className="tabs" selectedKey={selected} onSelectionChange={(key) => key !== selected && onChange(String(key))}>
    <TabList aria-label={label}>
      {tabs.map(([key, title]) => (
        <Tab key={key} id={key}>
          {title}
        </Tab>
      ))}
    </TabList>
    {tabs.map(([key, , content]) => (
      <TabPanel key={key} id={key}>
        <Suspense fallback={<Skeleton />}>{content}</Suspense>
      </TabPanel>
    ))}
  </Tabs>
)
