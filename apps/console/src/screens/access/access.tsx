import { Headline, Page } from '../../ui/page.tsx'

export function AccessScreen() {
  return (
    <Page title="Access" command="fleetctl status">
      <Headline>Access</Headline>
    </Page>
  )
}
