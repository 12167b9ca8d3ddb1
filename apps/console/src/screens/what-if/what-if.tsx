import { Headline, Page } from '../../ui/page.tsx'

export function WhatIfScreen() {
  return (
    <Page title="WhatIf" command="fleetctl status">
      <Headline>WhatIf</Headline>
    </Page>
  )
}
