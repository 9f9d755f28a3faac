//go:build integration

package cli_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// sidekiqRelease fills Redis as an application with Sidekiq does. There are more jobs than Sidekiq reads in one page.
const sidekiqRelease = `
require "active_job"
require "sidekiq/api"
ActiveJob::Base.logger = nil
ActiveJob::Base.queue_adapter = :sidekiq
class MailJob < ActiveJob::Base; end
class NativeJob; include Sidekiq::Job; end
class ForgottenJob; include Sidekiq::Job; end

60.times { |number| MailJob.perform_later(number) }
NativeJob.perform_async("native")
ForgottenJob.perform_async
MailJob.set(wait: 3600).perform_later("scheduled")
Sidekiq::RetrySet.new.schedule(Time.now + 600, "class" => "NativeJob", "args" => ["retrying"], "queue" => "default", "jid" => "7")
`

// disqoRelease is the same application after the steps of the guide. One class was not converted.
const disqoRelease = `
require "active_job/queue_adapters/disqo_adapter"
require "sidekiq"
ActiveJob::Base.logger = nil
ActiveJob::Base.queue_adapter = :disqo
class MailJob < ActiveJob::Base
  disqo_key { "mail:#{arguments.first}" }
  def perform(text) = puts(text)
end
class NativeJob < ActiveJob::Base
  def perform(text) = puts(text)
end
class ForgottenJob; include Sidekiq::Job; end
`

// TestMoveSidekiqJobs runs the script of docs/migrate/sidekiq.md, and then the jobs that it has queued.
func TestMoveSidekiqJobs(t *testing.T) {
	t.Parallel()
	interpreter := servertest.Interpreter(t, "ruby")
	if err := exec.CommandContext(t.Context(), interpreter, "-e", `require "active_job"; require "sidekiq"`).Run(); err != nil {
		servertest.Missing(t, "Active Job or Sidekiq is not installed (%v): apt-get install ruby-activejob ruby-sidekiq", err)
	}
	env := append(os.Environ(),
		"RUBYLIB="+packages(t)+"/ruby/lib",
		"REDIS_URL=redis://127.0.0.1:"+pageServers["redis"](t),
		"DISQO_URL=disqo://"+broker(t).Addr)
	ruby := func(program string, status int) string {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), interpreter, "-e", program)
		cmd.Env = env
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		require.Equal(t, status, cmd.ProcessState.ExitCode(), "%v: %s", err, &stderr)
		return string(out)
	}
	const move = disqoRelease + `load "../../../docs/migrate/move_sidekiq_jobs.rb"`

	ruby(sidekiqRelease, 0)
	require.Equal(t, "63 moved, 1 left in Redis\n", ruby(move, 1))
	require.Equal(t, "0 moved, 1 left in Redis\n", ruby(move, 1))

	printed := strings.Fields(ruby(disqoRelease+`
client = ActiveJob::Base.queue_adapter.client
while (jobs = client.call("GETJOB", "NOHANG", "FROM", "default"))
  ActiveJob::Base.execute(JSON.parse(jobs[0][2]))
end
ids = client.call("JSCAN", "BUSYLOOP", "QUEUE", "default", "STATE", "delayed")[1]
puts ids.map { |id| (client.show(id)["delay"] / 600.0).round * 10 }.sort.join("min,") + "min"
`, 0))
	require.Len(t, printed, 62)
	require.Equal(t, []string{"0", "1"}, printed[:2])
	require.Equal(t, []string{"59", "native", "10min,60min"}, printed[59:])
}
