/** Entry point of the udp backend's worker thread, bundled next to the program. */
import { runUdpTunnelWorker } from '@cluster/linux-net'

runUdpTunnelWorker()
