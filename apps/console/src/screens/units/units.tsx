import { Headline, Page } from '../../ui/page.tsx'

export function UnitsScreen() {
  return (
    <Page title="Units" command="fleetctl status">
      <Headline>Units</Headline>
    </Page>
  )
}
