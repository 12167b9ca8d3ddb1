import { Headline, Page } from '../../ui/page.tsx'

export function UnitScreen() {
  return (
    <Page title="Unit" command="fleetctl status">
      <Headline>Unit</Headline>
    </Page>
  )
}
