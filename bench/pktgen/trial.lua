-- One trial: sends the pcap's frames at a rate for some seconds, and returns the sent and received counts.
-- Pktgen reads the port's counters once a second, so a trial ends when two readings are the same.
local PORT, READING_MS, READINGS_MAX, PAUSE_MS = "0", 1200, 8, 20

local function counted()
  local stats = pktgen.portStats(PORT, "port")[0]
  return { sent = stats.opackets, received = stats.ipackets }
end

-- Returns the node's counters, from a command that prints NAME=NUMBER. Without a command the table is empty.
local function node_counted()
  local found, command = {}, os.getenv("BENCH_COUNTERS")
  if command then
    local pipe = io.popen(command)
    for name, number in pipe:read("a"):gmatch("(%w+)=(%d+)") do found[name] = tonumber(number) end
    pipe:close()
  end
  return found
end

local function uptime()
  local file = io.open("/proc/uptime")
  local seconds = file:read("n")
  file:close()
  return seconds
end

-- Frames per second at line rate. Each frame takes 24 more bytes on the wire (preamble, checksum, gap).
local function full_speed()
  local megabits = pktgen.linkState(PORT)[0]:match("%d+")
  return megabits * 1e6 / 8 / (tonumber(os.getenv("BENCH_FRAME_BYTES")) + 24)
end

local function settled()
  local last, now = nil, counted()
  for _ = 1, READINGS_MAX do
    pktgen.delay(READING_MS)
    last, now = now, counted()
    if last.sent == now.sent and last.received == now.received then break end
  end
  return now
end

-- rate: percent of the link's speed. The figures cover only this trial; `reached` is the achieved percentage.
return function(rate, seconds)
  local before, node_before = settled(), node_counted()
  pktgen.set(PORT, "rate", string.format("%.4f", rate))
  local begun = uptime()
  pktgen.start(PORT)
  repeat pktgen.delay(PAUSE_MS) until uptime() - begun >= seconds -- a single long delay overshoots on a busy machine
  pktgen.stop(PORT)
  local ended, after = uptime(), settled()
  local trial = { rate = rate, seconds = ended - begun, sent = after.sent - before.sent,
                  received = after.received - before.received }
  trial.reached = 100 * trial.sent / trial.seconds / full_speed()
  for name, number in pairs(node_counted()) do trial["node_" .. name] = number - (node_before[name] or 0) end
  -- The received count includes broadcasts, which must not hide replies that the node never sent.
  trial.lost = math.max(0, trial.sent - math.min(trial.received, trial.node_tx or trial.received))
  return trial
end
