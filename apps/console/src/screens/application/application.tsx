import { Headline, Page } from '../../ui/page.tsx'

export function ApplicationScreen() {
  return (
    <Page title="Application" command="fleetctl status">
      <Headline>Application</Headline>
    </Page>
  )
}
