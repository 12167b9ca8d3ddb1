import { Link } from '@tanstack/react-router'
import { Headline, Page } from '../ui/page.tsx'

export const NotFoundScreen = () => (
  <Page title="Not found" command="fleetctl --help">
    <Headline detail="The link may be mistyped, or come from another version of the console.">
      There is no screen at this address
    </Headline>
    <div className="row">
      <Link to="/" className="button primary">
        Go to the overview
      </Link>
      <Link to="/units" className="button">
        List the units
      </Link>
    </div>
  </Page>
)
