package survey

import (
	"math"

	"github.com/disqo/disqo/store"
)

// Version describes a list at a moment; see WATCH.
type Version struct {
	Source uint64 // the process and epoch in which Change counts
	store.Version
}

// versionHere returns the version of a list.
func (sy *Surveys) versionHere(name []byte) (v Version) {
	v.Source = sy.peers.Self.StartID + sy.leader.Epoch()
	sy.shards.ReadSettled(sy.shards.ByQueue(name), func(s *store.Shard) { v.Version = s.Version(name) })
	return v
}

// changedHere reports whether a list has changed since it had a version. If that is from another leader, the digests
// decide.
func (sy *Surveys) changedHere(name []byte, v Version) (changed bool) {
	if now := sy.versionHere(name); now.Source != v.Source {
		return now.Digest != v.Digest
	}
	sy.shards.ReadSettled(sy.shards.ByQueue(name), func(s *store.Shard) { changed = s.ChangedSince(name, v.Version) })
	return changed
}

// surveyedVersion is set in the Change of a Version whose Digest is that of all nodes.
const surveyedVersion = 1 << 63

// NeedsSurvey reports whether a version can only be compared with the result of a survey.
func (v Version) NeedsSurvey() bool { return v.Change&surveyedVersion != 0 }

// Version is versionHere for any queue. sv may be nil.
func (sy *Surveys) Version(sv *Survey, name []byte) Version {
	v := sy.versionHere(name)
	if !sy.isSpread(sv, name) {
		return v
	}
	if sv.queues[string(name)].others.Len > 0 {
		v.Change = math.MaxUint64 // a write would gather them, which is no change; the digest alone decides
	}
	v.Change, v.Digest = v.Change|surveyedVersion, sy.digest(sv, name)
	return v
}

// digest stands for the jobs of a queue wherever they are, and for those that came and went. The high half has the change count that
// a new leader takes over.
func (sy *Surveys) digest(sv *Survey, name []byte) uint64 {
	sum := sv.queues[string(name)].others
	own := sy.shareOf(name)
	addShare(&sum, own)
	const odd = 0x9e3779b1
	ofJobs := uint32(sum.Digest) ^ sum.Entered*odd ^ uint32(sy.shards.ExpiresAt(name))
	return (sy.versionHere(name).Digest^own.Digest)&^math.MaxUint32 | uint64(ofJobs)
}

// ChangedSince is changedHere for the result of Version. sv may be nil.
func (sy *Surveys) ChangedSince(sv *Survey, name []byte, v Version) bool {
	if !v.NeedsSurvey() {
		addedElsewhere := sy.isSpread(sv, name) && sv.queues[string(name)].others.Len > 0
		return addedElsewhere || sy.changedHere(name, v)
	}
	if sv == nil || sv.queues[string(name)] == nil {
		return true
	}
	digest := sy.digest(sv, name)
	if sy.versionHere(name).Source != v.Source {
		return digest != v.Digest
	}
	v.Change &^= surveyedVersion
	return uint32(digest) != uint32(v.Digest) || sy.changedHere(name, v)
}
