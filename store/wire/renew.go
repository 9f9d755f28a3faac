package wire

import "github.com/disqo/disqo/store/jobid"

// Renew asks the receiver to run WORKING for a client of the sender, which holds no copy of the job. The answer is Renewed.
type Renew struct {
	ID      jobid.ID
	Request uint32 // the answer repeats it
	Token   int64  // of the client's delivery; 0: any
}

func (m *Renew) pack() packet {
	return packet{kind: KindRenew, id: m.ID, number: m.Request, time: m.Token}
}

// Renewed answers a Renew.
type Renewed struct {
	ID      jobid.ID
	Request uint32
	Retry   uint32 // the reply to WORKING
	NoJob   bool   // the sender holds no live copy, or has no space in its AOF
	TooLate bool   // half of the job's TTL is over
}

const (
	renewedNoJob   = 1 << 0
	renewedTooLate = 1 << 1
)

func (m *Renewed) pack() packet {
	flags := bit(m.NoJob, renewedNoJob) | bit(m.TooLate, renewedTooLate)
	return packet{kind: KindRenewed, id: m.ID, number: m.Request, amount: m.Retry, flags: flags}
}
