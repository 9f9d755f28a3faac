package errand

import "github.com/disqo/disqo/store/nodeset"

// ForgetHint makes the errand forget which node probably has its first job.
func (e *Errand) ForgetHint() { e.jobs[0].next = nodeset.Self }
