import { findExternalInterface } from '@cluster/linux-net'
import { systemClock } from '@cluster/prelude'

// Without `interfaces`, the result is the interface of the default route.
const { device, address } = await findExternalInterface({ interfaces: ['lo'], clock: systemClock })
console.log(device, address)
