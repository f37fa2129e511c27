# Sidekiq with default settings, used like large_jobs.py: large_jobs.rb HOST PORT sidekiq [SIZE...]
# Three jobs have each attachment, so they wait side by side for their retry. Sidekiq itself keeps no results.
require "securerandom"
require "sidekiq"
require "sidekiq/api"
require "sidekiq/cli"
require "sidekiq/launcher"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::FATAL
Sidekiq.redis = {url: "redis://#{ARGV[0]}:#{ARGV[1]}/0", size: 12}

class Echo
  include Sidekiq::Worker

  def perform(text)
    raise "the first try fails" if Sidekiq.redis { |redis| redis.sadd?("tried", jid) }

    Sidekiq.redis { |redis| redis.rpush("results", text) }
  end
end

if ARGV.size == 3
  Sidekiq::Launcher.new(Sidekiq.options.merge!(queues: ["default"])).run
  sleep
end
ARGV.drop(3).map(&:to_i).each do |size|
  text = SecureRandom.hex(size / 2)
  3.times { Echo.perform_async(text) }
  sleep 0.05 until Sidekiq::RetrySet.new.size == 3
  Sidekiq::RetrySet.new.retry_all
  results = Array.new(3) { Sidekiq.redis { |redis| redis.blpop("results", timeout: 60) } }
  puts "#{size} #{results.all?(["results", text]) ? "True" : "False"}"
end
