package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// program is a row of the table.
type program struct {
	name    string
	systems [2]system // the rate with the first is divided by that with the second
	jobs    int       // enough for a few seconds on loopback
	delayed int       // the same with a delay of 1 ms
	run     func(ctx context.Context, kind system, addr string, jobs int) (rate float64, err error)
}

var (
	againstRedis = [2]system{onDisqo, onRedis}
	againstJobs  = [2]system{asTasks, asJobs}
	againstTasks = [2]system{asSteps, asTasks}
	againstLimit = [2]system{onDisqo, atLimit}
)

var programs = []program{
	{"Go: 32 empty handlers, against BLMOVE and LREM", againstRedis, 100_000, 50_000, goWorksOrMoves(32)},
	{"Go: one empty handler, against BLMOVE and LREM", againstRedis, 10_000, 1600, goWorksOrMoves(1)},
	{"Node.js: 32 empty handlers, against BLMOVE and LREM", againstRedis, 100_000, 30_000, script("node", "node_jobs.js", "work")},
	{"Python: ten empty handlers, against BLMOVE and LREM", againstRedis, 20_000, 10_000, script(python, "python_tasks.py", "work")},
	{"Go: 32 empty handlers, against asynq", againstRedis, 50_000, 3000, goWorks(32)},
	{"Active Job against Sidekiq: a worker with ten threads", againstRedis, 10_000, 5000, script("ruby", "active_job.rb", "work")},
	{"Celery against its Redis transport: a worker with four processes", againstRedis, 3000, 1000, script(python, "celery_tasks.py", "work")},
	{"Laravel against its Redis driver: a worker", againstRedis, 8000, 800, script("php", "laravel.php", "work")},
	{"Go: 32 goroutines add, against the limit of two round trips", againstLimit, 0, 30_000, goAddsOrLimit(32)},
	{"Go: 32 goroutines add, against asynq", againstRedis, 100_000, 30_000, goAdds(32, withoutKeys)},
	{"Go: the same with UNIQUE FOR, against `TaskID`", againstRedis, 100_000, 20_000, goAdds(32, withKeys)},
	{"Go: one goroutine adds, against asynq", againstRedis, 10_000, 800, goAdds(1, withoutKeys)},
	{"Node.js: 32 concurrent adds, against LPUSH", againstRedis, 200_000, 30_000, script("node", "node_jobs.js", "add")},
	{"Active Job against Sidekiq: `perform_later` in one thread", againstRedis, 5000, 800, script("ruby", "active_job.rb", "add")},
	{"Go tasks against plain jobs: 32 goroutines add", againstJobs, 100_000, 30_000, goAdds(32, withoutKeys)},
	{"Go tasks: 32 handlers", againstJobs, 100_000, 30_000, goWorks(32)},
	{"Go steps against tasks: 32 handlers", againstTasks, 100_000, 30_000, goStepsOrWorks(32)},
	{"Python tasks against plain jobs: one thread adds", againstJobs, 10_000, 800, script(python, "python_tasks.py", "add")},
	{"Python tasks: a worker", againstJobs, 10_000, 2000, script(python, "python_tasks.py", "work")},
}

const (
	python = "/usr/bin/python3" // it has Debian's packages
	runMax = 10 * time.Minute
)

// measure runs a program with new servers, and returns its jobs per second.
func (p program) measure(ctx context.Context, kind system, on setup) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, runMax)
	defer cancel()
	s := servers{setup: on}
	defer s.stop()
	if err := s.start(ctx, kind); err != nil {
		return 0, err
	}
	jobs := float64(p.jobs)
	if on.delay > 0 {
		jobs = float64(p.delayed) / max(1, on.delay.Seconds()*1000)
	}
	return p.run(ctx, kind, s.addrs[0], max(2, int(jobs**share)))
}

// script runs a file in the folder programs. Its last word of output is the rate.
func script(interpreter, file, mode string) func(context.Context, system, string, int) (float64, error) {
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		cmd := exec.CommandContext(ctx, interpreter, filepath.Join("programs", file), string(kind), addr, mode, strconv.Itoa(jobs))
		cmd.Env = append(cmd.Environ(), "NODE_PATH=/usr/share/nodejs") // where Debian installs node-redis
		cmd.Stderr = os.Stderr
		cmd.WaitDelay = time.Second
		out, err := cmd.Output()
		if err != nil {
			return 0, fmt.Errorf("%s: %w", file, err)
		}
		text := strings.TrimSpace(string(out))
		return strconv.ParseFloat(text[strings.LastIndex(text, "\n")+1:], 64)
	}
}
