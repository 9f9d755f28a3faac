package transfer

import (
	"slices"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// ImportCheckPart is the name of the part that ImportCheck runs.
const ImportCheckPart = "import-check"

// importProbeSize is the size of a question of that part: ID 24 | queueing.Probe 1.
const importProbeSize = len(jobid.ID{}) + 1

// presenceOutcomes has the outcome of a job that is not added. It is 0 for model.Absent.
var presenceOutcomes = [...]dump.Outcome{model.Present: dump.Present, model.Unsettled: dump.Busy, model.HasResult: dump.Finished}

// checkIDs gives an outcome to the jobs that must not be added now. The nodes do not answer at the same moment, so a job or its
// acknowledgement may pass between them unseen. An answer counts only if it comes twice.
func (c *importCall) checkIDs(jobs []*importItem) error {
	probe := queueing.HurryAck
	switch {
	case c.dryRun:
		probe = queueing.OnlyLook
	case c.force:
		probe = queueing.ForceAck
	}
	probes := slices.Repeat([]queueing.Probe{probe}, len(jobs))
	first, err := c.probe(jobs, probes)
	if err != nil {
		return err
	}
	for i := range probes {
		probes[i] = queueing.OnlyLook
		if first[i].presence == model.Absent && !c.dryRun {
			probes[i] = queueing.ForgetEnd
		}
		if first[i].presence == model.Present && !c.dryRun {
			probes[i] = queueing.ConfirmPresence(first[i].holders)
		}
	}
	c.q.Flush()
	second, err := c.probe(jobs, probes)
	if err != nil {
		return err
	}
	busy := map[string]bool{} // later jobs of these queues must not overtake
	for i, it := range jobs {
		found := second[i].presence
		changed := found != first[i].presence || second[i].holders < first[i].holders
		switch {
		case changed, found == model.Unsettled, found == model.Absent && busy[string(it.name)]:
			it.outcome = dump.Busy
			busy[string(it.name)] = true
		default:
			it.outcome = presenceOutcomes[found]
		}
	}
	return nil
}

// finding is what all nodes together have of a job.
type finding struct {
	presence model.Presence
	holders  int // the nodes at which it is Present
}

// probe asks all nodes what they have of some jobs. Without FORCE, most nodes must answer.
func (c *importCall) probe(jobs []*importItem, probes []queueing.Probe) ([]finding, error) {
	questions := make([]byte, 0, len(jobs)*importProbeSize)
	for i, it := range jobs {
		questions = append(append(questions, it.ID[:]...), byte(probes[i]))
	}
	answers, err := c.q.AskAll(ImportCheckPart, questions)
	if err != nil {
		return nil, err
	}
	if !c.q.Complete() && !c.force && 2*len(answers) <= c.s.Node.Peers.Size() {
		return nil, c.q.Incomplete("half of the nodes or more are down, or too old: start or upgrade them, remove them with CLUSTER FORGET, or force the import")
	}
	found := make([]finding, len(jobs))
	for _, a := range answers {
		codes, _, err := fanout.ReadRecords[byte](a, 0, 0)
		if err != nil || len(codes) != len(jobs) {
			return nil, fanout.ErrBadRecords
		}
		for i, code := range codes {
			if int(code) >= len(presenceOutcomes) {
				return nil, fanout.ErrBadRecords
			}
			found[i].presence = max(found[i].presence, model.Presence(code))
			if model.Presence(code) == model.Present {
				found[i].holders++
			}
		}
	}
	return found, nil
}

// ImportCheck is the part "import-check questions". It replies with a model.Presence for each.
func ImportCheck(s *session.Session, args [][]byte) {
	count := len(args[1]) / importProbeSize
	ids := make([]jobid.ID, count)
	probes := make([]queueing.Probe, count)
	for i := range ids {
		question := args[1][i*importProbeSize:]
		probes[i] = queueing.Probe(question[importProbeSize-1])
		ids[i] = jobid.ID(question)
	}
	found, err := s.Node.Queues.ProbeJobs(ids, probes, s.Access.User().Queue, &s.Logged)
	if logged := s.Logged; err == nil {
		err = logged.Wait() // also at the client's node, which may hold no copy of the job
	}
	if err != nil {
		s.Fail(err)
		return
	}
	codes := make([]byte, count)
	for i := range found {
		codes[i] = byte(found[i])
	}
	fanout.ReplyRecords(s, codes)
}
