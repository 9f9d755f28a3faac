# frozen_string_literal: true

# The jobs of active_job_test.rb. The test and its workers load this file. Jobs report to the queue "reports".

require "active_job/queue_adapters/disqo_adapter"

CLIENT = Disqo::Client.new
ActiveJob::Base.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(CLIENT, retry: 600)
ActiveJob::Base.logger = Logger.new(IO::NULL)

# Ignores its cancellation, and even the end of the process.
class StubbornJob < ActiveJob::Base
  def perform
    Thread.handle_interrupt(Object => :never) { ReportJob.new.perform("stubborn", seconds: 600) }
  end
end

class ReportJob < ActiveJob::Base
  class Again < StandardError; end
  class Never < StandardError; end

  retry_on(Again, wait: 1, attempts: 3) { |job, _| job.report("gave up") }
  discard_on(Never) { |job, _| job.report("discarded") }

  def report(text) = CLIENT.add("reports", JSON.generate([text, executions, Process.pid, provider_job_id]))

  def perform(text, seconds: 0, error: nil)
    report(text)
    sleep(seconds)
    raise error.constantize, "as told" if error
  end
end
