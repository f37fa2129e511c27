-- Stores every key: sends each frame of the file once at a low rate, and repeats the file while replies are missing.
local folder, frames = os.getenv("BENCH_FOLDER"), tonumber(os.getenv("BENCH_FRAMES"))
local PORT, RATE, TRIES = "0", "1", 5

dofile(folder .. "/results.lua")(function(report)
  pktgen.set(PORT, "rate", RATE)
  pktgen.set(PORT, "count", frames)
  for _ = 1, TRIES do
    local stats
    pktgen.clear(PORT)
    pktgen.start(PORT)
    for _ = 1, 20 do
      pktgen.delay(1200)
      stats = pktgen.portStats(PORT, "port")[0]
      if stats.ipackets >= frames then break end
    end
    report("fill", { sent = stats.opackets, received = stats.ipackets })
    if stats.ipackets >= frames then break end
  end
end)
