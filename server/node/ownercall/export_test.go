//go:build integration

package ownercall

import "github.com/disqo/disqo/store/nodeset"

// ForgetHint makes the call forget which node probably has its first job.
func (call *Call) ForgetHint() { call.jobs[0].next = nodeset.Self }
