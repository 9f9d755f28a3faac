package command

import (
	"github.com/disqo/disqo/server/command/admin"
	"github.com/disqo/disqo/server/command/channels"
	"github.com/disqo/disqo/server/command/connection"
	"github.com/disqo/disqo/server/command/info"
	"github.com/disqo/disqo/server/command/jobs"
	"github.com/disqo/disqo/server/command/lists"
	"github.com/disqo/disqo/server/command/queues"
	"github.com/disqo/disqo/server/command/schedules"
	"github.com/disqo/disqo/server/command/sentinel"
	"github.com/disqo/disqo/server/command/sortedsets"
	"github.com/disqo/disqo/server/command/transfer"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// New returns all commands, renamed as rename-command says.
func New(renames []config.Rename) (*session.Commands, error) {
	commands, err := session.NewCommands(withForecasts(table()), renames)
	if err != nil {
		return nil, err
	}
	commands.Parts = parts()
	return commands, nil
}

// table returns the function of each command, and what decides where it runs. A command without traits runs at the client's node,
// unless it names one of the leader's queues or jobs.
func table() map[string]*session.Command {
	return map[string]*session.Command{
		// Jobs
		"ackjob":  {Run: jobs.AckJob, Repeatable: true, Traits: route.Traits{AtOwner: true}},
		"addjob":  {Run: jobs.AddJob, Timeout: jobs.TimeoutOfAddJob},
		"bury":    {Run: jobs.Bury, Traits: route.Traits{AtOwner: true, AsksNodes: true}},
		"deljob":  {Run: jobs.DelJob, Traits: route.Traits{StaysHere: true}},
		"dequeue": {Run: jobs.WithCluster(wire.OpDequeue), Traits: route.Traits{AtOwner: true}},
		"enqueue": {Run: jobs.WithCluster(wire.OpEnqueue), Traits: route.Traits{AtOwner: true, AsksNodes: true}},
		"fastack": {Run: jobs.ForJobs(wire.OpFastAck), Repeatable: true, Traits: route.Traits{AtOwner: true}},
		"getjob":  {Run: jobs.GetJob, Gets: jobs.ParseGetJob, Timeout: jobs.TimeoutOfGetJob, Repeatable: true, Traits: route.Traits{Queues: jobs.QueuesOfGetJob}},
		"jscan":   {Run: jobs.JScan},
		"kick":    {Run: queues.RefusingPatterns(jobs.Kick), Traits: route.Traits{AsksNodes: true}},
		"kickjob": {Run: jobs.WithCluster(wire.OpKick), Traits: route.Traits{AtOwner: true, AsksNodes: true}},
		"loadjob": {Run: jobs.LoadJob},
		"nack":    {Run: jobs.Nack, Traits: route.Traits{AtOwner: true}},
		"promote": {Run: jobs.Promote, Traits: route.Traits{AtOwner: true, AsksNodes: true}},
		"show":    {Run: jobs.ShowByIDOrNumber, Traits: route.Traits{AsksNodes: true}},
		"waitjob": {Run: jobs.WaitJob, Traits: route.Traits{StaysHere: true}},
		"workers": {Run: jobs.Workers},
		"working": {Run: jobs.Working, Repeatable: true, Traits: route.Traits{AtOwner: true}},

		// Queues
		"memory":  {Run: queues.Memory, Traits: route.Traits{Queues: queues.QueuesOfMemory}},
		"pause":   {Run: queues.Pause, Traits: route.Traits{StaysHere: true}},
		"qget":    {Run: queues.QGet, Traits: route.Traits{Queues: queues.QueuesOfSettings}},
		"qgroups": {Run: queues.QGroups},
		"qlen":    {Run: queues.QLen, Traits: route.Traits{Reads: queues.ReadOfQLen}},
		"qpeek":   {Run: queues.QPeek, Traits: route.Traits{AsksNodes: true}},
		"qpurge":  {Run: queues.RefusingPatterns(queues.QPurge)},
		"qscan":   {Run: queues.QScan},
		"qset":    {Run: queues.QSet, Traits: route.Traits{Queues: queues.QueuesOfSettings}},
		"qstat":   {Run: queues.QStat},
		"qtimes":  {Run: queues.QTimes, Traits: route.Traits{AsksNodes: true}},
		"qunset":  {Run: queues.QUnset, Traits: route.Traits{Queues: queues.QueuesOfSettings}},

		// Lists
		"blmove":      {Run: lists.BLMove, Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.MovesToList}},
		"blmpop":      {Run: lists.BLMPop, Timeout: lists.TimeoutOfBLMPop, Repeatable: true, Traits: route.Traits{Queues: lists.QueuesOfBLMPop, Lists: route.UsesLists}},
		"blpop":       {Run: lists.BlockingPop(model.Left), Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"brpop":       {Run: lists.BlockingPop(model.Right), Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"brpoplpush":  {Run: lists.BRPopLPush, Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.MovesToList}},
		"dbsize":      {Run: lists.DBSize, Selects: lists.SelectForDBSize, Traits: route.Traits{Lists: route.ReadsAllLists}},
		"del":         {Run: lists.Del, Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},
		"exists":      {Run: lists.Exists, Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"expire":      {Run: lists.Expire("expire", lists.InSeconds), Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},
		"expireat":    {Run: lists.Expire("expireat", lists.AtSecond), Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},
		"expiretime":  {Run: lists.TTL(lists.AtSecond), Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"flushall":    {Run: lists.Flush(true), Traits: route.Traits{Lists: route.DeletesAllLists}},
		"flushdb":     {Run: lists.Flush(false), Traits: route.Traits{Lists: route.DeletesAllLists}},
		"keys":        {Run: lists.Keys, Selects: lists.SelectForKeys, Traits: route.Traits{Lists: route.ReadsAllLists}},
		"lindex":      {Run: lists.LIndex, Traits: route.Traits{Lists: route.UsesLists, Reads: lists.ReadOfLIndex}},
		"linsert":     {Run: lists.LInsert, Traits: route.Traits{Lists: route.EditsList}},
		"llen":        {Run: lists.LLen, Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"lmove":       {Run: lists.LMove, Repeatable: true, Traits: route.Traits{Lists: route.MovesToList}},
		"lmpop":       {Run: lists.LMPop, Repeatable: true, Traits: route.Traits{Queues: lists.QueuesOfLMPop, Lists: route.UsesLists}},
		"lpop":        {Run: lists.Pop(model.Left), Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"lpos":        {Run: lists.LPos, Traits: route.Traits{Lists: route.UsesLists, Reads: lists.ReadOfLPos}},
		"lpush":       {Run: lists.Push(model.Left, false), Traits: route.Traits{Lists: route.PushesToList}},
		"lpushx":      {Run: lists.Push(model.Left, true), Traits: route.Traits{Lists: route.PushesToList}},
		"lrange":      {Run: lists.LRange, Traits: route.Traits{Lists: route.UsesLists, Reads: lists.ReadOfLRange}},
		"lrem":        {Run: lists.LRem, Traits: route.Traits{Lists: route.UsesLists}},
		"lset":        {Run: lists.LSet, ByPosition: true, Traits: route.Traits{Lists: route.EditsList}},
		"ltrim":       {Run: lists.LTrim, ByPosition: true, Traits: route.Traits{Lists: route.UsesLists}},
		"qfilledby":   {Run: lists.FilledBy, Traits: route.Traits{Lists: route.UsesLists}},
		"persist":     {Run: lists.Persist, Traits: route.Traits{Lists: route.UsesLists}},
		"pexpire":     {Run: lists.Expire("pexpire", lists.InMilliseconds), Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},
		"pexpireat":   {Run: lists.Expire("pexpireat", lists.AtMillisecond), Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},
		"pexpiretime": {Run: lists.TTL(lists.AtMillisecond), Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"pttl":        {Run: lists.TTL(lists.InMilliseconds), Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"rename":      {Run: lists.Rename(false), Traits: route.Traits{Lists: route.MovesToList, WholeKeys: true}},
		"renamenx":    {Run: lists.Rename(true), Traits: route.Traits{Lists: route.MovesToList, WholeKeys: true}},
		"rpop":        {Run: lists.Pop(model.Right), Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"rpoplpush":   {Run: lists.RPopLPush, Repeatable: true, Traits: route.Traits{Lists: route.MovesToList}},
		"rpush":       {Run: lists.Push(model.Right, false), Traits: route.Traits{Lists: route.PushesToList}},
		"rpushx":      {Run: lists.Push(model.Right, true), Traits: route.Traits{Lists: route.PushesToList}},
		"scan":        {Run: lists.Scan, Selects: lists.SelectForScan, Traits: route.Traits{Lists: route.ReadsAllLists}},
		"ttl":         {Run: lists.TTL(lists.InSeconds), Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"type":        {Run: lists.Type, Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},
		"unlink":      {Run: lists.Del, Traits: route.Traits{Lists: route.UsesLists, WholeKeys: true}},

		// Sorted sets
		"bzmpop":           {Run: lists.BZMPop, Timeout: lists.TimeoutOfBLMPop, Repeatable: true, Traits: route.Traits{Queues: lists.QueuesOfBLMPop, Lists: route.UsesLists}},
		"bzpopmax":         {Run: lists.BlockingPop(model.Highest), Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"bzpopmin":         {Run: lists.BlockingPop(model.Lowest), Timeout: lists.TimeoutAtEnd, Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"zadd":             {Run: sortedsets.ZAdd, Members: sortedsets.MembersOfAdd, Traits: route.Traits{Lists: route.AddsMembers}},
		"zcard":            {Run: sortedsets.ZCard, Traits: route.Traits{Lists: route.UsesLists}},
		"zcount":           {Run: sortedsets.ZCount, Traits: route.Traits{Lists: route.UsesLists}},
		"zincrby":          {Run: sortedsets.ZIncrBy, Members: sortedsets.MembersOfAdd, Traits: route.Traits{Lists: route.AddsMembers}},
		"zmpop":            {Run: lists.ZMPop, Repeatable: true, Traits: route.Traits{Queues: lists.QueuesOfLMPop, Lists: route.UsesLists}},
		"zmscore":          {Run: sortedsets.ZMScore, Traits: route.Traits{Lists: route.UsesLists}},
		"zpopmax":          {Run: lists.PopMembers(model.Highest), Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"zpopmin":          {Run: lists.PopMembers(model.Lowest), Repeatable: true, Traits: route.Traits{Lists: route.UsesLists}},
		"zrange":           {Run: sortedsets.Range(sortedsets.Selection{}), Traits: route.Traits{Lists: route.UsesLists}},
		"zrangebyscore":    {Run: sortedsets.Range(sortedsets.Selection{ByScore: true}), Traits: route.Traits{Lists: route.UsesLists}},
		"zrank":            {Run: sortedsets.Rank(model.Lowest), Traits: route.Traits{Lists: route.UsesLists}},
		"zrem":             {Run: sortedsets.ZRem, Traits: route.Traits{Lists: route.UsesLists}},
		"zremrangebyrank":  {Run: sortedsets.RemoveRange(sortedsets.Selection{}), ByPosition: true, Traits: route.Traits{Lists: route.UsesLists}},
		"zremrangebyscore": {Run: sortedsets.RemoveRange(sortedsets.Selection{ByScore: true}), Traits: route.Traits{Lists: route.UsesLists}},
		"zrevrange":        {Run: sortedsets.Range(sortedsets.Selection{Reverse: true}), Traits: route.Traits{Lists: route.UsesLists}},
		"zrevrangebyscore": {Run: sortedsets.Range(sortedsets.Selection{ByScore: true, Reverse: true}), Traits: route.Traits{Lists: route.UsesLists}},
		"zrevrank":         {Run: sortedsets.Rank(model.Highest), Traits: route.Traits{Lists: route.UsesLists}},
		"zscan":            {Run: sortedsets.ZScan, Traits: route.Traits{Lists: route.UsesLists}},
		"zscore":           {Run: sortedsets.ZScore, Traits: route.Traits{Lists: route.UsesLists}},

		// Schedules
		"runschedule": {Run: schedules.RunSchedule},
		"schedule":    {Run: schedules.Schedule, Traits: route.Traits{Queues: schedules.QueuesOfSchedule}},
		"schedules":   {Run: schedules.Schedules},
		"unschedule":  {Run: schedules.Unschedule},

		// Channels
		"psubscribe":   {Run: channels.PSubscribe},
		"publish":      {Run: channels.Publish},
		"pubsub":       {Run: channels.PubSub},
		"punsubscribe": {Run: channels.PUnsubscribe},
		"subscribe":    {Run: channels.Subscribe},
		"unsubscribe":  {Run: channels.Unsubscribe},

		// Connection
		"auth":     {Run: connection.Auth},
		"discard":  {Run: session.Discard},
		"echo":     {Run: connection.Echo},
		"exec":     {Run: session.Exec},
		"hello":    {Run: connection.Hello},
		"multi":    {Run: session.Multi},
		"ping":     {Run: connection.Ping},
		"quit":     {Run: connection.Quit},
		"readonly": {Run: connection.ReadOnly},
		"reset":    {Run: connection.Reset},
		"role":     {Run: sentinel.Role},
		"select":   {Run: connection.Select},
		"sentinel": {Run: sentinel.OnDataPort},
		"time":     {Run: connection.Time},
		"unwatch":  {Run: session.Unwatch},
		"watch":    {Run: session.Watch, Traits: route.Traits{Lists: route.UsesLists, Reads: route.Lengths}},

		// Administration
		"acl":          {Run: admin.ACL},
		"backup":       {Run: admin.Backup},
		"bgrewriteaof": {Run: admin.BgRewriteAOF},
		"client":       {Run: admin.Client},
		"cluster":      {Run: admin.Cluster},
		"command":      {Run: admin.Command},
		"config":       {Run: admin.Config},
		"debug":        {Run: admin.Debug},
		"export":       {Run: transfer.Export, Traits: route.Traits{StaysHere: true}},
		"import":       {Run: transfer.Import, Traits: route.Traits{StaysHere: true}},
		"info":         {Run: info.Info},
		"latency":      {Run: admin.Latency},
		"monitor":      {Run: admin.Monitor},
		"shutdown":     {Run: admin.Shutdown},
		"slowlog":      {Run: admin.Slowlog},
	}
}

// parts returns what a node does for the CLUSTER forms of commands; see session.FanOut. The names, arguments and replies are part of
// the protocol between nodes.
func parts() map[string]session.Part {
	return map[string]session.Part{
		"workers":          {Run: jobs.Workers, Arity: 1},
		queues.SettledPart: {Run: queues.RulesSettled, Arity: 1},
		"find-queues":      {Run: queues.FindQueues, Arity: 2},
		"find-jobs":        {Run: jobs.FindJobs, Arity: 2},
		jobs.RankedPart:    {Run: jobs.RankedJobs, Arity: 2},
		queues.TimesPart:   {Run: queues.RecentTimes, Arity: 2},
		queues.TallyPart:   {Run: queues.CountQueue, Arity: 3},
		"peek-jobs":        {Run: queues.PeekJobs, Arity: 3},
		"dead-jobs":        {Run: jobs.DeadJobs, Arity: 4},
		"show-jobs":        {Run: jobs.ShowJobs, Arity: 3},
		jobs.DiscardPart:   {Run: jobs.DiscardJobs, Arity: 2},

		session.FlushPart:       {Run: session.FlushLinks, Arity: 1},
		session.OffersPart:      {Run: session.OfferJobs, Arity: 3},
		session.GivePart:        {Run: session.GiveJobs, Arity: 4},
		jobs.FreeKeysPart:       {Run: jobs.FreeKeys, Arity: 2},
		jobs.OweErasuresPart:    {Run: jobs.OweErasures, Arity: 3},
		queues.PausePart:        {Run: queues.PauseState, Arity: 2},
		queues.PurgeOwnPart:     {Run: queues.PurgeOwn, Arity: 3},
		queues.FinishPurgesPart: {Run: queues.FinishPurges, Arity: 1},
		info.KeysPart:           {Run: info.Keys, Arity: 2},

		transfer.OtherPagePart:  {Run: transfer.OtherPage, Arity: 3},
		transfer.OtherCheckPart: {Run: transfer.OtherCheck, Arity: 2},
		transfer.ListModesPart:  {Run: transfer.ListModes, Arity: 2},

		transfer.ImportCheckPart:   {Run: transfer.ImportCheck, Arity: 2},
		transfer.ImportAddPart:     {Run: transfer.ImportAtLeader, Arity: 4},
		transfer.ExportFindPart:    {Run: transfer.ExportFind, Arity: 2},
		transfer.ExportFetchPart:   {Run: transfer.ExportFetch, Arity: 3},
		transfer.ExportMembersPart: {Run: transfer.ExportMembers, Arity: 1},
		transfer.ExportEndPart:     {Run: transfer.ExportEnd, Arity: 2},

		admin.ObjectionsPart:      {Run: admin.Objections, Arity: 2},
		admin.AnnounceRemovalPart: {Run: admin.AnnounceRemoval, Arity: 2},
		admin.WithdrawRemovalPart: {Run: admin.WithdrawRemoval, Arity: 2},
	}
}
