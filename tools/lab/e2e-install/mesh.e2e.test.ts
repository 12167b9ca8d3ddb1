/** docs/several-places.md: three members in a data centre, m4 at another provider, and m5 at home behind NAT. */
import { testGuidesOn } from './shape-scenario.ts'

testGuidesOn('mesh', { agents: 2 })
