//go:build integration

package persistence

import "github.com/disqo/disqo/store/jobid"

// The tests run whole nodes, so they are outside of the package. This file shows them what else they need.

func (a *AOF) CompactSoon() { a.compactSoon() }

func (a *AOF) EachLive(yield func(segment uint32, bytes int64)) { a.eachLive(yield) }

var ForRewrite = forRewrite

func (a *AOF) Knows(id *jobid.ID) (known bool) { return a.knows(id) }

const (
	RewriteBytes     = rewriteBytes
	RewritePositions = rewritePositions
)
