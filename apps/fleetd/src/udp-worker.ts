/** The entry point of the worker thread that forwards the packets of a udp overlay, bundled as a separate file. */
import { runUdpTunnelWorker } from '@cluster/linux-net'

runUdpTunnelWorker()
