# The largest things that Sidekiq and its dashboard do with a million jobs. JOBS sets another number.
require "rack"
require "sidekiq"
require "sidekiq/api"
require "sidekiq/web"

JOBS = Integer(ENV.fetch("JOBS", 1_000_000))
$stdout.sync = true

def check(what)
  began = Time.now
  good, seen = yield, "#{(Time.now - began).round(1)} s"
rescue Redis::BaseError => error
  good, seen = false, error.message
ensure
  puts [good ? "ok" : "failed", "#{JOBS} jobs: #{what}", seen].join("\t")
end

def push(count, **options)
  args = Array.new(count) { |i| [i, "ann@example.org"] }
  Sidekiq::Client.push_bulk("class" => "Letter", "args" => args, **options.transform_keys(&:to_s))
end

def page(path) = Rack::MockRequest.new(Sidekiq::Web).get(path, "rack.session" => {}).ok?

queue, scheduled = Sidekiq::Queue.new, Sidekiq::ScheduledSet.new
oldest = nil
check("push_bulk") do
  oldest = push(1).first
  (JOBS / 10_000).times { push(10_000) }
  queue.size > JOBS
end
check("the pages of the queue") { ["/", "/stats", "/queues", "/queues/default?page=#{JOBS / 50}"].all? { page(_1) } }
check("delete the oldest job") do
  job = Sidekiq.redis { |redis| redis.lindex("queue:default", -1) }
  Sidekiq::JobRecord.new(job, "default").then { _1.jid == oldest && _1.delete }
end
check("clear the queue") { queue.clear && queue.size.zero? }

ids = []
check("schedule") do
  (JOBS / 10_000).times { ids << push(10_000, at: Time.now.to_f + 3600).last }
  scheduled.size == JOBS
end
check("the page of scheduled jobs") { page("/scheduled?page=#{JOBS / 50}") }
check("find a job by its id") { scheduled.find_job(ids.last) }
check("a job that dies removes the old dead ones") do
  Sidekiq.redis { |redis| redis.rename("schedule", "dead") }
  Sidekiq::DeadSet.new.then { _1.kill('{"class":"Letter","args":[]}', notify_failure: false) && _1.size <= 10_000 }
end
