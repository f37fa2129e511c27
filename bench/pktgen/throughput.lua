-- The throughput search of RFC 2544, section 26.1: the highest rate at which every frame is answered.
-- try(rate) runs a trial at a percentage of the link's speed. The first is at full speed; each next one is half way
-- between the highest rate that passed and the lowest that failed, until these are `resolution` percent apart.
-- tolerated: percent of frames that may be lost; the RFC requires 0.
-- A full transmit queue slows the generator down, so the search uses the achieved rate, not the requested one.
-- If every frame was answered at such a rate, there is no higher rate to try (`limited`).
-- Returns the best trial, or nil if frames were lost even at LOWEST.
local LOWEST, FAITHFUL = 0.05, 0.95

return function(try, resolution, tolerated)
  local low, high, rate, best = 0, 100, 100, nil
  repeat
    local trial = try(rate)
    local reached = math.min(rate, trial.reached)
    if trial.sent > 0 and trial.lost * 100 <= trial.sent * tolerated then
      low, best = reached, trial
      trial.limited = rate == 100 or reached < rate * FAITHFUL
    else
      high = reached
    end
    rate = (low + high) / 2
  until (best and best.limited) or high - low <= high * resolution / 100 or high <= LOWEST
  return best
end
