/** Entry point of the udp backend's worker thread, bundled next to the program. */
import '@cluster/linux-net/udp-tunnel-worker'
