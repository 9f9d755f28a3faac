package command

import (
	"bytes"
	"math"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/session"
)

// GETJOB [NOHANG] [TIMEOUT ms] [COUNT n] [WITHCOUNTERS] [WITHTOKEN] [WITHTRIES] [HELD] FROM queue [queue ...]
func getJob(s *session.Session, args [][]byte) {
	req, err := parseGetJob(args, s.Config.Get())
	if req.Shares != nil && !s.Client.OfOtherNode() {
		err = session.UsageError(session.ErrSyntax, "GETJOB", args, 2)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	s.Get(&req)
}

// parseGetJob parses GETJOB. All words after FROM are queue names. They share the memory of the arguments.
func parseGetJob(args [][]byte, cfg *config.Config) (req session.GetJob, err error) {
	req.Count = 1
	for i := 1; i < len(args); i++ {
		word, more := args[i], i+1 < len(args)
		switch {
		case session.Is(word, "NOHANG"):
			req.NoHang = true
		case session.Is(word, "WITHCOUNTERS"):
			req.Counters = true
		case session.Is(word, "WITHTOKEN"):
			req.Token = true
		case session.Is(word, "WITHTRIES"):
			req.Tries = true
		case session.Is(word, "HELD"):
			req.Held = true
		case session.Is(word, "TIMEOUT") && more:
			i++
			if req.Timeout, err = session.ParseTimeout(args[i]); err != nil {
				return req, err
			}
		case session.Is(word, "COUNT") && more:
			i++
			n, ok := session.ParseInt(args[i])
			if !ok || n <= 0 {
				return req, session.Fault("ERR COUNT must be a number greater than zero")
			}
			req.Count = int(min(n, math.MaxInt32))
		case session.Is(word, session.SharesOption) && i == 2 && more: // only followers send it
			i++
			req.Shares = []int{}
			for share := range bytes.FieldsSeq(args[i]) {
				n, _ := session.ParseInt(share)
				req.Shares = append(req.Shares, int(n))
			}
		case session.Is(word, "FROM") && more:
			req.Queues = args[i+1:]
			for _, q := range req.Queues {
				if err := session.CheckQueueName(q, cfg); err != nil {
					return req, err
				}
			}
			return req, nil
		default:
			return req, session.UsageError(session.ErrSyntax, "GETJOB", args, i)
		}
	}
	return req, session.UsageError(session.ErrSyntax, "GETJOB", args, len(args))
}

// queuesOfGetJob returns the queues in the arguments of GETJOB.
func queuesOfGetJob(args [][]byte, cfg *config.Config) ([][]byte, error) {
	req, err := parseGetJob(args, cfg)
	return req.Queues, err
}
