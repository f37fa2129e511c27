# redis-rb, as sentinel_counter.py: sentinel_counter.rb HOSTS KEY PASSWORD
require 'redis'

hosts, key, password = ARGV
$stdout.sync = true
sentinels = hosts.split(',').map { |host| { host: host, port: 26_379 } }
redis = Redis.new(url: 'redis://mymaster', sentinels: sentinels, password: password)
loop do
  begin
    puts redis.incr(key)
  rescue Redis::BaseError => e
    puts "error #{e.message}"
  end
  sleep 0.01
end
