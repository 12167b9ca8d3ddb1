import { Headline, Page } from '../../ui/page.tsx'

export function ApplicationsScreen() {
  return (
    <Page title="Applications" command="fleetctl status">
      <Headline>Applications</Headline>
    </Page>
  )
}
