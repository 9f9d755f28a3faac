// Package transfer has EXPORT and IMPORT, which disqo export and disqo import send. Their payload is the lines of package dump.
// Both run at the client's node, and reach the others through a session.FanOut.
//
//	export.go         the command and its cursor; read it first
//	export_jobs.go    one page of jobs, each from the holder that knows most
//	export_parts.go   what each node does for a page
//	export_members.go nodes that the client's node does not know yet
//	import*.go        IMPORT, and the jobs in it
//	other*.go         settings, schedules, pauses, lists, kept results and keys, in both directions
//	rights.go         what the user may export and import
package transfer
