/** Rented servers with a public interface, which has the default route, and a private one. */
import { testGuidesOn } from './shape-scenario.ts'

testGuidesOn('two-interfaces')
