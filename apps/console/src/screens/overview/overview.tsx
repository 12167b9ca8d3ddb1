import { Headline, Page } from '../../ui/page.tsx'

export function OverviewScreen() {
  return (
    <Page title="Overview" command="fleetctl status">
      <Headline>Overview</Headline>
    </Page>
  )
}
