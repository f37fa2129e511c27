-- Latency under load: every millisecond a probe goes to the node's echo service, through the same queue and worker as
-- the requests. Pktgen sends probes to UDP port 1028 and reads the send time from the echo.
local PORT, PROBE_US, SAMPLES_MAX = "0", 1000, 50000

-- Runs a trial at `rate`; the round trips, in nanoseconds, go to the file `samples`.
return function(trial, rate, seconds, samples)
  pktgen.set_mac(PORT, "dst", os.getenv("BENCH_NODE_MAC"))
  pktgen.set_ipaddr(PORT, "dst", os.getenv("BENCH_NODE_IP"))
  pktgen.set_ipaddr(PORT, "src", os.getenv("BENCH_PROBE_IP") .. "/32")
  pktgen.latency(PORT, "rate", PROBE_US)
  pktgen.latency(PORT, "enable")
  pktgen.latsampler_params(PORT, "simple", SAMPLES_MAX, 1000000, samples)
  pktgen.latsampler(PORT, "on")
  local result = trial(rate, seconds)
  pktgen.latsampler(PORT, "off")
  pktgen.latency(PORT, "disable")
  return result
end
