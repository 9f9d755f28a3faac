package sim

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/planted"
)

// proof is a check, and a planted fault that it finds by itself.
type proof struct {
	check string
	fault planted.Bug
}

// proofs has the promises of docs/reference/guarantees.md by their titles. TestPlanted runs the proofs.
var proofs = map[string][]proof{
	"At least once": {{"lost", planted.StaleReplayStart}, {"stuck", planted.NoRequeue}, {"stuck", planted.NoAudit}, {lossCheck, planted.DeletingNack}},
	"At most once":  {{"twice", planted.UnloggedOnce}},
	"Replication":   {{"copies", planted.OneCopyLess}, {"sent once", planted.Resend}},
	"Durability": {
		{"promise", planted.GotJobBeforeLog}, {"recovery", planted.AckBeforeSync}, {"promise", planted.SkipDirSync},
		{singleCopyCheck, planted.UnsyncedSingle},
	},
	"Repair": {{"repair", planted.LostForGood}},
	"Stop check": {
		{safeCheck, planted.BlindCheck}, {keptCheck, planted.BlindCheck}, {progressCheck, planted.LostForGood},
		{outdatedCheck, planted.OutdatedCounts},
	},
	"Membership changes": {{workCheck, planted.HastyLeaver}, {replyCheck, planted.EndlessWait}},
	"Restarts":           {{"hidden", planted.NoLocating}, {"scale down", planted.NoLastCopy}},
	"Takeover": {
		{"takeover", planted.NoTakeover}, {"lease survives", planted.HastyTakeover}, {"lease survives", planted.UntoldDelivery},
		{countsCheck, planted.UncountedBackoff}, {countsCheck, planted.UntoldDelivery},
	},
	"Living nodes": {{"living node", planted.LoneVerdict}, {"verdict", planted.LoneVerdict}},
	"Majority": {
		{"one side", planted.WorkingMinority}, {"minority", planted.WorkingMinority}, {"repeated", planted.WorkingMinority},
		{"sole leader", planted.WorkingMinority}, {staysCheck, planted.LostVote}, {secedeCheck, planted.WorkingMinority},
	},
	"Returning nodes": {{"returned node", planted.NoThaw}},
	"Zones":           {{"zones at answer", planted.AnswerInOneZone}, {"zones", planted.NoZoneRepair}, {"zone loss", planted.ZoneBlind}},
	"Full nodes":      {{"copies", planted.FalseCopy}},
	"Leases":          {{"duplicate", planted.ForgetWillQueue}, {"duplicate", planted.IgnoredWorking}},
	"Finished jobs":   {{"undone", planted.UnsentAck}, {"drain", planted.NoRetryOfSetAck}, {"revived", planted.Resurrect}},
	"Tokens": {
		{"stale token, delivering node", planted.OldToken}, {"stale token, other holder", planted.OldToken},
		{"token grows", planted.SameToken},
	},
	"Returned jobs": {
		{"nack", planted.DroppedNack}, {"body", planted.StaleBody}, {"nack", planted.LocalCommand}, {"held", planted.DroppedNack},
		{consumerCheck, planted.OrphanedLease}, {"body", planted.DroppedSave},
	},
	"Dead jobs": {
		{"died", planted.HastyDeath}, {"tries", planted.UncountedTry}, {"stays dead", planted.UntoldDeath},
	},
	"Idle workers":  {{"waits", planted.ForgottenNeed}, {"wake", planted.LostWake}, {"hand-off", planted.DoubleHandOff}, {movesCheck, planted.NoStock}},
	"Order":         {{"order", planted.NoPriority}, {"starved", planted.OwnJobsFirst}},
	"Delay and TTL": {{"early", planted.EarlyCopy}, {"late", planted.LongerTTL}},
	"Clocks":        {{"stuck", planted.ClockInStore}, {"wrong clock", planted.OwnClock}, {"starved", planted.OwnClock}},
	"Unique jobs":   {{"unique", planted.OneSidedKey}, {"key is freed", planted.KeptKey}, {"key is kept", planted.UnsentKey}},
	"Latest job":    {{latestCheck, planted.EarlyDisplacement}},
	"Replaced jobs": {{predecessorCheck, planted.RetriedPredecessor}},
	"Outcomes":      {{"outcome", planted.DoneForDeleted}, {"end reported", planted.UnreportedEnd}},
	"Purges": {
		{"purged", planted.DroppedPurge}, {"lost", planted.GreedyPurge}, {"spared", planted.PurgeOnArrival}, {"spared", planted.PurgedCopies},
	},
	"Pauses": {{"pause", planted.SilentPause}, {"unscheduled", planted.UnsentEntry}},
	"Schedules": {
		{"each run", planted.SharedRun}, {"each run", planted.ResetSchedule}, {"run once", planted.KeylessRun},
		{"many schedules", planted.StuckSchedules},
	},
	"Missed runs":         {{"run has job", planted.EarlyRun}, {"burst", planted.Burst}},
	"Transactions":        {{"transaction", planted.EarlyServe}},
	"Replacing":           {{"replaced", planted.EarlyRemoval}},
	"Expiry":              {{"expiry", planted.StaleExpiry}},
	"Moves":               {{"old queue", planted.HalfMove}, {"move keeps copies", planted.DroppedMove}},
	"One list":            {{"one list", planted.NoYield}, {"handover", planted.NoYield}},
	"Leader failover":     {{"failover", planted.EagerLeader}, {"failover", planted.NoGather}, {tubeFailoverCheck, planted.StaleHistory}},
	"Two leaders":         {{"one leader", planted.TwoLeaders}, {"leader stays", planted.Usurper}, {"merge", planted.TwoLeaders}, {"at leader", planted.KeptMisplaced}},
	"Forwarding":          {{"pushed once", planted.RepeatedPush}, {"popped", planted.EarlyPopAck}, {"element lost", planted.EarlyPopAck}},
	"Timeouts":            {{"timeout", planted.NoDeadline}},
	"Pushes":              {{"push in time", planted.UnrepeatedPush}},
	"Unreachable workers": {{"silent consumer", planted.SilentConsumer}},
	"Limits":              {{"rate", planted.FastRate}, {"group rate", planted.FastRate}, {"active", planted.UnseenLease}, {"group active", planted.UnseenLease}},
	"Ordered groups":      {{"in order", planted.Overtaking}},
	"Free slots":          {{"slots", planted.LeakedSlot}, {"slots", planted.SleepyLimiter}},
	"Turns":               {{"turns", planted.GreedyGroup}},
	"Channels":            {{"published", planted.RepeatedPublish}},
	"Any node":            {{modelCheck, planted.LocalCommand}, {productionCheck, planted.HastyTally}, {silentNodeCheck, planted.UnnamedSilence}},
	"A node is down":      {{nodeDownCheck, planted.UnsentErasure}, {silentNodeCheck, planted.ForgottenOnlyCopy}},
	"Complete answers":    {{exportCheck, planted.WantedCopies}, {exportCheck, planted.TrustedSilence}, {lengthCheck, planted.UnheardReport}},
}

// Each promise of the manual is a list item that begins with its title in bold.
func TestEachPromiseHasAProof(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/guarantees.md")
	require.NoError(t, err)
	var titles []string
	for _, m := range regexp.MustCompile(`(?m)^\* \*\*(.+?)\.\*\*`).FindAllSubmatch(page, -1) {
		titles = append(titles, string(m[1]))
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(proofs)), titles)
}
