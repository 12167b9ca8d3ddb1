import { runUdpTunnelWorker } from '../src/udp-tunnel/worker.ts'

runUdpTunnelWorker()
