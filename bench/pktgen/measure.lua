-- The measurement: throughput without loss, then latency at 10, 50 and 90 % of it.
local folder = os.getenv("BENCH_FOLDER")
local seconds = tonumber(os.getenv("BENCH_SECONDS"))
local trial = dofile(folder .. "/trial.lua")
local throughput = dofile(folder .. "/throughput.lua")
local latency = dofile(folder .. "/latency.lua")

dofile(folder .. "/results.lua")(function(report)
  local best = throughput(function(rate)
    local result = trial(rate, seconds)
    report("trial", result)
    return result
  end, tonumber(os.getenv("BENCH_RESOLUTION")), tonumber(os.getenv("BENCH_TOLERATED")))
  if not best then return end
  report("throughput", best)
  for _, share in ipairs({ 10, 50, 90 }) do
    local result = latency(trial, best.reached * share / 100, seconds, os.getenv("BENCH_RESULTS") .. "." .. share)
    result.share = share
    report("latency", result)
  end
end)
