// Package command has the functions of all commands. Each function gets a [session.Session] and the arguments of the
// command, and writes one reply. It does not depend on connections.
//
// To find a command, search for its name in the table below. The flags, rights and options of each command are in
// package catalog.
package command

import (
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/wire"
)

// New returns all commands, renamed as rename-command says.
func New(renames []config.Rename) (*session.Commands, error) {
	commands, err := session.NewCommands(map[string]session.Command{
		"ackjob":       {Run: ackJob, AtOwner: true, Repeatable: true},
		"acl":          {Run: aclCommand},
		"addjob":       {Run: addJob},
		"auth":         {Run: auth},
		"backup":       {Run: backup},
		"bgrewriteaof": {Run: bgRewriteAOF},
		"bury":         {Run: bury, AtOwner: true, AsksNodes: true},
		"client":       {Run: client},
		"blmove":       {Run: blMove, Lists: session.MovesToList, Repeatable: true},
		"blmpop":       {Run: blmPop, Queues: queuesOfBLMPop, Lists: session.UsesLists, Repeatable: true},
		"blpop":        {Run: blockingPop(node.Left), Lists: session.UsesLists, Repeatable: true},
		"brpop":        {Run: blockingPop(node.Right), Lists: session.UsesLists, Repeatable: true},
		"brpoplpush":   {Run: brPopLPush, Lists: session.MovesToList, Repeatable: true},
		"cluster":      {Run: clusterCommand},
		"command":      {Run: command},
		"config":       {Run: configCommand},
		"debug":        {Run: debug},
		"dbsize":       {Run: allLists(dbSize), Lists: session.ReadsAllLists},
		"del":          {Run: del, Lists: session.UsesLists},
		"deljob":       {Run: delJob, StaysHere: true},
		"dequeue":      {Run: forJobs(wire.OpDequeue), AtOwner: true},
		"discard":      {Run: session.Discard},
		"echo":         {Run: echo},
		"enqueue":      {Run: withCluster(wire.OpEnqueue, "enqueue"), AtOwner: true, AsksNodes: true},
		"exec":         {Run: session.Exec},
		"exists":       {Run: exists, Lists: session.UsesLists, Reads: session.Lengths},
		"expire":       {Run: expire("expire", inSeconds), Lists: session.UsesLists},
		"expireat":     {Run: expire("expireat", atSecond), Lists: session.UsesLists},
		"expiretime":   {Run: ttl(atSecond), Lists: session.UsesLists, Reads: session.Lengths},
		"fastack":      {Run: forJobs(wire.OpFastAck), AtOwner: true, Repeatable: true},
		"flushall":     {Run: flush(true), Lists: session.DeletesAllLists},
		"flushdb":      {Run: flush(false), Lists: session.DeletesAllLists},
		"getjob":       {Run: getJob, Queues: queuesOfGetJob, Gets: parseGetJob, Repeatable: true},
		"hello":        {Run: hello},
		"info":         {Run: info},
		"jscan":        {Run: jScan},
		"keys":         {Run: allLists(keys), Lists: session.ReadsAllLists},
		"kick":         {Run: kick, AsksNodes: true},
		"kickjob":      {Run: withCluster(wire.OpKick, "kickjob"), AtOwner: true, AsksNodes: true},
		"latency":      {Run: latency},
		"lindex":       {Run: lIndex, Lists: session.UsesLists, Reads: readOfLIndex},
		"linsert":      {Run: lInsert, Lists: session.EditsList},
		"llen":         {Run: lLen, Lists: session.UsesLists, Reads: session.Lengths},
		"lmove":        {Run: lMove, Lists: session.MovesToList, Repeatable: true},
		"lmpop":        {Run: lmPop, Queues: queuesOfLMPop, Lists: session.UsesLists, Repeatable: true},
		"loadjob":      {Run: loadJob},
		"lpop":         {Run: pop(node.Left), Lists: session.UsesLists, Repeatable: true},
		"lpos":         {Run: lPos, Lists: session.UsesLists, Reads: readOfLPos},
		"lpush":        {Run: push(node.Left, false), Lists: session.PushesToList},
		"lpushx":       {Run: push(node.Left, true), Lists: session.PushesToList},
		"lrange":       {Run: lRange, Lists: session.UsesLists, Reads: readOfLRange},
		"lrem":         {Run: lRem, Lists: session.UsesLists},
		"lset":         {Run: lSet, Lists: session.EditsList},
		"ltrim":        {Run: lTrim, Lists: session.UsesLists},
		"monitor":      {Run: monitor},
		"multi":        {Run: session.Multi},
		"nack":         {Run: nack, AtOwner: true},
		"pause":        {Run: pause, StaysHere: true},
		"persist":      {Run: persist, Lists: session.UsesLists},
		"pexpire":      {Run: expire("pexpire", inMilliseconds), Lists: session.UsesLists},
		"pexpireat":    {Run: expire("pexpireat", atMillisecond), Lists: session.UsesLists},
		"pexpiretime":  {Run: ttl(atMillisecond), Lists: session.UsesLists, Reads: session.Lengths},
		"ping":         {Run: ping},
		"promote":      {Run: promote, AtOwner: true, AsksNodes: true},
		"psubscribe":   {Run: pSubscribe},
		"pttl":         {Run: ttl(inMilliseconds), Lists: session.UsesLists, Reads: session.Lengths},
		"publish":      {Run: publish},
		"pubsub":       {Run: pubSub},
		"punsubscribe": {Run: pUnsubscribe},
		"qget":         {Run: qGet, Queues: queuesOfSettings},
		"qgroups":      {Run: qGroups},
		"qset":         {Run: qSet, Queues: queuesOfSettings},
		"qunset":       {Run: qUnset, Queues: queuesOfSettings},
		"qlen":         {Run: qLen, Reads: readOfQLen},
		"qpeek":        {Run: qPeek, AsksNodes: true},
		"qpurge":       {Run: qPurge},
		"qscan":        {Run: qScan},
		"qstat":        {Run: qStat},
		"quit":         {Run: quit},
		"readonly":     {Run: readOnly},
		"rename":       {Run: rename(false), Lists: session.MovesToList},
		"renamenx":     {Run: rename(true), Lists: session.MovesToList},
		"reset":        {Run: reset},
		"rpop":         {Run: pop(node.Right), Lists: session.UsesLists, Repeatable: true},
		"rpoplpush":    {Run: rPopLPush, Lists: session.MovesToList, Repeatable: true},
		"rpush":        {Run: push(node.Right, false), Lists: session.PushesToList},
		"rpushx":       {Run: push(node.Right, true), Lists: session.PushesToList},
		"scan":         {Run: allLists(scan), Lists: session.ScansLists},
		"select":       {Run: selectDB},
		"show":         {Run: show, AsksNodes: true},
		"shutdown":     {Run: shutdown},
		"slowlog":      {Run: slowlog},
		"subscribe":    {Run: subscribe},
		"time":         {Run: timeCommand},
		"ttl":          {Run: ttl(inSeconds), Lists: session.UsesLists, Reads: session.Lengths},
		"type":         {Run: typeOf, Lists: session.UsesLists, Reads: session.Lengths},
		"unlink":       {Run: del, Lists: session.UsesLists},
		"unsubscribe":  {Run: unsubscribe},
		"unwatch":      {Run: session.Unwatch},
		"watch":        {Run: session.Watch, Lists: session.UsesLists, Reads: session.Lengths},
		"working":      {Run: forJobs(wire.OpWorking), AtOwner: true, Repeatable: true},
		"waitjob":      {Run: waitJob, StaysHere: true},
		"schedule":     {Run: setSchedule, Queues: queuesOfSchedule},
		"unschedule":   {Run: unschedule},
		"schedules":    {Run: schedules},
		"runschedule":  {Run: runSchedule},
		"workers":      {Run: workers},
		"role":         {Run: role},
		"sentinel":     {Run: notSentinel},
	}, renames)
	if err != nil {
		return nil, err
	}
	commands.Parts = parts()
	return commands, nil
}

// parts returns what a node does for the CLUSTER forms of commands; see session.Inquiry. The names, arguments and replies are part of
// the protocol between nodes.
func parts() map[string]session.Part {
	return map[string]session.Part{
		"workers":     {Run: workers, Arity: 1},
		settledPart:   {Run: rulesSettled, Arity: 1},
		"find-queues": {Run: findQueues, Arity: 2},
		"find-jobs":   {Run: findJobs, Arity: 2},
		"peek-jobs":   {Run: peekJobs, Arity: 3},
		"dead-jobs":   {Run: deadJobs, Arity: 4},
		"sight-jobs":  {Run: sightJobs, Arity: 2},
		"show-jobs":   {Run: showJobs, Arity: 3},
		discardPart:   {Run: discardJobs, Arity: 2},
		"bury":        {Run: bury, Arity: 2},
		"promote":     {Run: promote, Arity: 2},
		"enqueue":     {Run: forJobs(wire.OpEnqueue), Arity: 2, NeedsMemory: true},
		"kickjob":     {Run: forJobs(wire.OpKick), Arity: 2, NeedsMemory: true},
	}
}
