# Sidekiq's client and its server, in one process: sidekiq_jobs.rb HOST PORT
require "sidekiq"
require "sidekiq/api"
require "sidekiq/cli"
require "sidekiq/launcher"
require "timeout"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::ERROR
Sidekiq.redis = {url: "redis://#{ARGV[0]}:#{ARGV[1]}/0", size: 12}
Sidekiq.options.merge!(concurrency: 3, queues: %w[urgent default], strict: true, timeout: 5, poll_interval_average: 0.1)
DONE = Queue.new
$failed = 0
puts "client sidekiq #{Sidekiq::VERSION}"

class Note
  include Sidekiq::Worker

  def perform(number)
    DONE << number
  end
end

def check(name, should)
  is = Timeout.timeout(60) { yield }
  $failed += 1 unless is == should
  puts is == should ? "ok #{name}" : "not ok #{name}: #{is.inspect[0, 200]}"
end

check("queued", 10) do
  Sidekiq::Client.push_bulk("class" => Note, "args" => (0...10).map { |number| [number] })
  Sidekiq::Queue.new.size
end
launcher = Sidekiq::Launcher.new(Sidekiq.options)
launcher.run
check("each job runs once", (0...50).to_a) do
  (10...50).each { |number| Note.set(queue: number.even? ? "urgent" : "default").perform_async(number) }
  Array.new(50) { DONE.pop }.sort
end
check("a scheduled job", [1, "later"]) do
  Note.perform_in(60, "later")
  scheduled = Sidekiq::ScheduledSet.new
  [scheduled.size, scheduled.first.add_to_queue && DONE.pop]
end
check("heartbeat", [0, 0]) do
  sleep 0.05 until Sidekiq::ProcessSet.new.size > 0
  [Sidekiq::Stats.new.enqueued, DONE.size]
end
launcher.stop
exit $failed
