-- Writes results to the file that `run` reads, one line of NAME=VALUE words each. Then quits Pktgen, even on errors.
return function(work)
  local file = io.open(os.getenv("BENCH_RESULTS"), "w")
  local function report(kind, values)
    file:write("kind=", kind)
    for name, value in pairs(values) do file:write(" ", name, "=", tostring(value)) end
    file:write("\n")
    file:flush()
  end
  pktgen.screen("off")
  local fine, why = pcall(work, report)
  if not fine then report("error", { text = tostring(why):gsub("%s+", "_") }) end
  file:close()
  pktgen.quit()
end
