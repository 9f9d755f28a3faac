package wire

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire/wiretest"
)

func TestPinnedNumbers(t *testing.T) {
	t.Parallel()
	for kind := range endOfKinds {
		if kind.Known() {
			wiretest.Text(t, "kind "+kind.String(), fmt.Sprint(uint8(kind)))
		}
	}
	wiretest.Text(t, "kind that announces tagged fields", fmt.Sprint(uint8(KindTagged)))
	wiretest.Text(t, "kind that announces WORKING BODY", fmt.Sprint(uint8(KindSave)))
	wiretest.Text(t, "kind's bit for tagged fields", fmt.Sprint(uint8(Tagged)))
	for name, values := range map[string]any{
		"Op":        []Op{OpAck, OpFastAck, OpNack, OpBury, OpWorking, OpKick, OpEnqueue, OpDequeue, OpPromote, OpDiscard, OpLook},
		"Step":      []Step{AskQueues, AskNames, AskAll, AskMisplaced, AskAgain, AskCopies, Want, Offer, Named, Answered, Counted, Past, AskSizes},
		"Claimant":  []Claimant{Stranger, Holder, Owner},
		"Contact":   []Contact{ContactLinked, ContactHeard, ContactQuiet, ContactAbsent, ContactLost},
		"Fate":      []Fate{Acknowledged, Deleted, Expired, Failed},
		"Fitness":   []Fitness{Fit, Full, Leaving, Ending, Sick},
		"ListPhase": []ListPhase{ListUndecided, ListReversed, ListDecided},
		"Loss":      []Loss{LostTrace, LostError, LostWorker},
		"SkipCause": []SkipCause{SkipError, SkipUnique, SkipDeadJob, SkipMaxLen, SkipQuota, SkipPause, SkipMemory, SkipDisk, SkipCopies, SkipSettings, SkipMissed},
		"Outcome":   []Outcome{Lives, Done, Died, Gone, Unknown},
	} {
		wiretest.Text(t, "values of "+name, fmt.Sprintf("%d", values))
	}
}

// These examples have the optional parts that those of TestEncodingIsUnchanged lack.
func TestPinnedPackets(t *testing.T) {
	t.Parallel()
	plain := examples()[0].(*ReplJob).Copy
	id := plain.ID
	copyWith := func(change func(*Copy)) *ReplJob {
		m := &ReplJob{plain}
		change(&m.Copy)
		return m
	}
	why := []byte("why")
	history := &History{ChangedAt: 1, Consumer: 2, Delay: 3, Deliveries: 4, Timeouts: 5, Nacks: 6, Deaths: 7, Kicks: 8}
	trailer := copyWith(func(c *Copy) {
		c.Job.Kind = jobkind.Member
		c.Job.HeadStart = 9
		c.Job.DelayLeft = 0
		c.Attributes = &Attributes{Reason: why, History: history, Scored: true, Score: 1.5, Yield: 10<<32 | 11, Revision: 12}
		c.Failure = &Failure{At: 13, Crashes: 14, Kicks: 15}
	})
	for name, m := range map[string]Message{
		"REPLJOB provisional":    copyWith(func(c *Copy) { c.Provisional = true }),
		"REPLJOB reserve":        copyWith(func(c *Copy) { c.Reserve = true }),
		"REPLJOB without body":   copyWith(func(c *Copy) { c.WithoutBody = true }),
		"REPLJOB default copies": copyWith(func(c *Copy) { c.Job.DefaultRepl = true }),
		"REPLJOB at leader":      copyWith(func(c *Copy) { c.Job.Kind = jobkind.PlainAtLeader }),
		"REPLJOB of a tube":      copyWith(func(c *Copy) { c.Job.Kind = jobkind.Tube }),
		"REPLJOB head start":     copyWith(func(c *Copy) { c.Job.HeadStart = 9 }),
		"REPLJOB trailer":        trailer,
		"YOURJOB trailer":        &YourJob{Copy: trailer.Copy, Handover: 1},
		"REFUSED needs body":     &NeedBody{ID: id},
		"REFUSED handover body":  &NeedBody{ID: id, Handover: 1, OfYourJob: true},
		"LEASED uncounted":       &Leased{Location: Location{ID: id, Node: 2}, Holders: plain.Holders, Uncounted: true},
		"LEASED progress":        &Leased{Location: Location{ID: id, Node: 2}, Holders: plain.Holders, Progress: []byte("42%")},
		"LEASED tie":             &Leased{Location: Location{ID: id, Node: 2, Tie: Tie{3, 4, 5}}, Holders: plain.Holders},
		"UPDATE history":         &Update{ID: id, Attributes: &Attributes{Reason: why, History: history}},
		"SETACK failure":         &SetAck{ID: id, Holders: plain.Holders, End: &End{Fate: Failed, At: 1, Left: 2, Result: why, Worker: "worker"}},
		"CLAIMED more":           &Claimed{ID: id, Round: 1, TakenBy: jobid.ID{2}, More: true},
		"CLAIMED holding":        &Claimed{ID: id, Round: 1, TakenBy: jobid.ID{2}, Holding: Holding{InDoubt: true, HasCopy: true, Repl: 3}},
		"CLAIMED dead job":       &Claimed{ID: id, Round: 1, TakenBy: jobid.ID{2}, Holding: Holding{Dead: true, Age: 3}},
		"SCHEDULE skips":         &Schedule{Name: []byte("s"), Text: "text", At: 1, Skips: Skips{Count: 2, Cause: SkipDeadJob, At: 3, Job: id}},
		"CLAIM reconfirm":        &Claim{ID: id, Round: 1, Queue: []byte("q"), Key: "key", TakenBy: jobid.ID{2}, Reconfirm: 2},
		"DROPPED recall":         &Dropped{ID: id, Recall: true, Cutoff: CutoffAfter(5)},
		"PAUSE of a tube":        &Pause{Queue: []byte("q"), State: 1, At: 2, For: 3, TubeAt: 4},
		"LIST phase":             &List{Queue: []byte("q"), Tail: 2, Phase: ListReversed},
		"CLAIM replaces":         &Claim{ID: id, Round: 1, Queue: []byte("q"), Key: "key", Replaces: true},
		"CLAIM displaces":        &Claim{ID: id, Round: 1, Queue: []byte("q"), Key: "key", Displaces: []jobid.ID{{2}, {3}}},
		"CLAIMED in doubt":       &Claimed{ID: id, Round: 1, TakenBy: jobid.ID{2}, Holding: Holding{InDoubt: true}},
		"CLAIMED predecessors":   &Claimed{ID: id, Round: 1, Predecessors: []Predecessor{{ID: jobid.ID{2}, Created: 3}, {ID: jobid.ID{4}}}},
		"REFUSED number":         &Refused{ID: id, Handover: 1, QueuedAt: 2, Number: 300},
		"UPDATE expired":         &Update{ID: id, Attributes: &Attributes{Reason: []byte(ExpiredReason), Expired: true}},
		"UPDATE mimics expiry":   &Update{ID: id, Attributes: &Attributes{Reason: []byte(ExpiredReason)}},
		"UPDATE lease counted":   &Update{ID: id, Attributes: &Attributes{Reason: why, LeaseCounted: true}},
		"FAILURE lost texts":     &LastFailure{ID: id, Failure: Failure{At: 1, Trace: why, Lost: LostTrace | LostWorker}},
		"KEY fixed copies":       &KeptKey{ID: id, Queue: []byte("q"), Key: "key", Added: 1, Left: 2, Copies: 3, Fixed: true},
		"FINISHED fixed copies": &Finished{
			ID: id, Job: Job{Queue: "q", Retry: 1, Repl: 2}, Attributes: &Attributes{Reason: why}, End: End{At: 4}, FixedRepl: true,
		},
		"FINISHED head start": &Finished{
			ID: id, Job: Job{Queue: "q", Retry: 1, Repl: 2, HeadStart: 3}, Attributes: &Attributes{Reason: why}, End: End{At: 4},
		},
	} {
		data, kind := Append(nil, m, node{})
		wiretest.Message(t, name, m, data, func(b []byte) (Message, error) {
			e, err := Decode(kind, b, node{})
			return e.Message, err
		})
	}
	bundle, _ := bundleOf(t, []Message{&WillQueue{ID: id}, &WillQueue{ID: jobid.ID{1}}, &Absent{ID: id}})
	wiretest.Bytes(t, "BUNDLE", bundle.Buf)
}

// eachFlag calls visit once for each bool in v, while that bool is inverted.
func eachFlag(v reflect.Value, name string, visit func(name string)) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(!v.Bool())
		visit(name)
		v.SetBool(!v.Bool())
	case reflect.Pointer:
		eachFlag(v.Elem(), name, visit)
	case reflect.Slice:
		if v.Len() > 0 {
			eachFlag(v.Index(0), name, visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			eachFlag(v.Field(i), name+"."+v.Type().Field(i).Name, visit)
		}
	}
}

// pinWithFlags pins a message that has an encoding of its own, and the place of each of its flags.
func pinWithFlags[M interface{ Append([]byte) []byte }](t *testing.T, name string, m M, decode func([]byte) (M, error)) {
	t.Helper()
	pin := func(name string) { wiretest.Message(t, name, m, m.Append(nil), decode) }
	pin(name)
	eachFlag(reflect.ValueOf(m), name, pin)
}

func TestPinnedLeaderMessages(t *testing.T) {
	t.Parallel()
	queues := QueueSetOf(KeyOfQueue([]byte("a")), KeyOfQueue([]byte("b")))
	pinWithFlags(t, "LEAD", new(someLead), func(b []byte) (*Lead, error) {
		m, err := DecodeLead(b)
		return &m, err
	})
	lead := Lead{Contacts: NewContacts(map[nodeset.ID]Contact{{1}: ContactQuiet, {2}: ContactLost}), Voters: "voters", KnowsStages: true}
	wiretest.Message(t, "LEAD reports", lead, lead.Append(nil), DecodeLead)
	lead.Deferred = queues
	wiretest.Message(t, "LEAD deferred", lead, lead.Append(nil), DecodeLead)

	pinWithFlags(t, "GATHER", new(someGather), func(b []byte) (*Gather, error) {
		m, err := DecodeGather(b)
		return &m, err
	})
	staged := Gather{Step: AskAll, Stage: Stage{Only: queues, Later: QueueSetOf(1)}, Sizes: []QueueSize{{Key: 2, Jobs: 3}}}
	wiretest.Message(t, "GATHER staged", staged, staged.Append(nil), DecodeGather)
}

func TestPinnedClock(t *testing.T) {
	t.Parallel()
	m := Clock{Asked: 1, Nodes: 2, Own: Times{Node: 3, System: 4}, Median: Times{Node: 5, System: 6}}
	wiretest.Message(t, "CLOCK", m, m.Append(nil), DecodeClock)
}

func TestPinnedCommands(t *testing.T) {
	t.Parallel()
	question := func(b []byte) (*Request, error) {
		m, _, err := DecodeCommand(b)
		return m, err
	}
	answer := func(b []byte) (*Results, error) {
		_, m, err := DecodeCommand(b)
		return m, err
	}
	pinWithFlags(t, "COMMAND question", &Request{Round: 1, Jobs: []Target{{ID: jobid.ID{2}, Token: 3, Seq: 4}}}, question)
	nack := &Request{Command: Command{Op: OpNack, Delay: -1, Worker: "worker", Priority: 5, Text: []byte("why"), Body: []byte("body"), TTL: 6}}
	wiretest.Message(t, "COMMAND texts", nack, nack.Append(nil), question)
	save := &Request{Op: OpWorking, Body: []byte("body"), SentAt: 7}
	wiretest.Message(t, "COMMAND that saves a body", save, save.Append(nil), question)
	pinWithFlags(t, "COMMAND answer", &Results{Round: 1, Error: "ERR", Jobs: []Result{{Role: Owner, Value: 3, Generation: 4, Number: 5}}}, answer)
	pinWithFlags(t, "COMMAND details", &Results{Details: []Detail{{Queue: "q", Size: 1, Reason: []byte("why"), State: 2, Generation: 3, Number: 4}}}, answer)
	pinWithFlags(t, "COMMAND lease check", LeaseCheck{{ID: jobid.ID{1}, Token: 2, Tie: Tie{Consumer: 3, Stream: 4, Place: 5}}}, DecodeLeaseCheck)
}

func TestPinnedSurveys(t *testing.T) {
	t.Parallel()
	pinWithFlags(t, "SURVEY question", new(*someSurvey), func(b []byte) (*Survey, error) {
		m, _, err := DecodeSurvey(b)
		return m, err
	})
	reply := &SurveyReply{
		Round: 4, Passed: 5, Shares: []Share{{Len: 6, Inherited: 7, Digest: 8, Entered: 9, Tail: 1}},
		Jobs: []PageJob{{Place: somePlace, Body: []byte("body")}},
	}
	pinWithFlags(t, "SURVEY answer", reply, func(b []byte) (*SurveyReply, error) {
		_, m, err := DecodeSurvey(b)
		return m, err
	})
}
