package sortedsets

import (
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/session/forecast"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// Forecasts returns the dry runs of the commands that add or remove members. A command with wrong arguments does neither.
func Forecasts() map[string]forecast.Step {
	return map[string]forecast.Step{
		"zadd":             {Follow: followAdd},
		"zincrby":          {Follow: followAdd},
		"zrem":             {Removes: true, Follow: followRem},
		"zremrangebyrank":  {Removes: true, Follow: followRemByRank},
		"zremrangebyscore": {Removes: true, Follow: followRemByScore},
	}
}

func followAdd(f *forecast.Forecast, args [][]byte) {
	var a adding
	a.parse(args)
	if a.check() != nil {
		return
	}
	if !a.OnlyNew {
		for _, member := range a.names() {
			f.Rescore(args[1], member)
		}
	}
	if a.OnlyKnown {
		return
	}
	var spec model.Spec
	newjob.DescribeMembers(&spec, &wire.Attributes{}, args[1])
	for _, member := range a.names() {
		spec.Body = member
		f.Refuse(newjob.CheckSize(member, f.Config))
		f.AddMember(&spec)
	}
}

func followRem(f *forecast.Forecast, args [][]byte) {
	for _, member := range args[2:] {
		f.RemoveMember(args[1], member)
	}
}

func followRemByRank(f *forecast.Forecast, args [][]byte) {
	var r span
	if r.parse(args[2], args[3]) == nil {
		from, n := queuequery.Within(r.first, r.last, f.Len(args[1]))
		f.RemoveRanks(args[1], from, n)
	}
}

func followRemByScore(f *forecast.Forecast, args [][]byte) {
	r := span{ByScore: true}
	if r.parse(args[2], args[3]) == nil {
		var from, n int
		_ = f.Node.Shards.ReadSet(args[1], func(set *store.SortedSet) { from, n = r.ranks(set) }) // the command reports a wrong type
		f.RemoveStored(args[1], from, n)
	}
}
