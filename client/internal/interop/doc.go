// Package interop tests docs/reference/tasks.md: tasks and batches pass between the languages. The tests have the build tag integration.
//
// Each language has a driver in testdata. Its arguments are the nodes' addresses with commas between them, a queue, and one of these:
//
//	work       Run a worker until SIGTERM.
//	echo TEXT  Enqueue the task echo with this text and the number 2^53-1, and print its result as JSON.
//	batch N    Enqueue a batch of the tasks child 0 to N-1 with the final task report, and print the batch's ID.
//	wait ID    Print the counts of a batch as JSON when it has ended.
//	apply NAME Declare one schedule for an application that has the queue's name, apply it, and print the removed schedules.
//
// All tasks are in that queue and have RETRY 3. Middleware gives each the header "from" with the driver's language.
//
//	echo(text, number)  Return its arguments, the header "from", and the worker's language as "by".
//	child(n)            If n ends in 00, the task is dead. If it ends in 01, its first try fails. Otherwise print "child N".
//	report()            Print "report TOTAL DONE DEAD UNKNOWN".
package interop
