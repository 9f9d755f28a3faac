// Package fleet tests docs/reference/client-contract.md. The same scenarios run against the packages for Go, Python, Ruby,
// PHP and Node.js, and against Celery, Rails and Laravel. The tests have the build tag integration. Start with scenario_test.go.
//
// # Drivers
//
// Each package has a driver in testdata: a small application with one argument, "add" or "work". It runs in its own
// process group, in a directory that it shares with the other processes of its application. The environment variable
// FLEET has its settings as JSON; see the type settings. For everything else it uses the package's defaults.
//
// With "add", the driver reads lines such as {"body":"ok a","key":"","delay":0}, and adds a job for each with one client.
// It answers each line with "ok", "error TEXT", or "unanswered TEXT" if the job may have been added. Frameworks get
// no delay, and need not tell the two failures apart. A line with a key can also have "replace" and "max_delay".
// With "callers", so many threads add the job at once. The answer comes when all have ended, and is a failure if one has
// failed. PHP and frameworks get no such lines.
//
// A line with "call" adds nothing. It calls "find" or "cancel_key" with "key", or "cancel" or "progress" with "id". The
// answer is "ok" and the result as JSON, in which nothing is null, or a failure as above. Frameworks get no such lines.
// The call "state" returns that field of "show" for "id". Go has no such method.
//
// With "work", the driver is a worker. It exits with 0 after SIGTERM or SIGINT, even if a handler still runs, and with
// another code if it gives up. A job's body is "ACTION NAME". The handler appends "start NAME" to the file notes, does
// the action, and appends "done NAME". Some actions wait at a gate, which opens when the file open-NAME exists. They
// ignore cancellation meanwhile.
//
//	ok        Do nothing.
//	sleep     Sleep for a few milliseconds.
//	hold      Wait at the gate.
//	fail      Raise an error.
//	holdfail  Wait at the gate, note "fail NAME", and raise an error.
//	kill      Wait at the gate, and kill the process group.
//	postpone  Postpone the job by 48 hours. Not for frameworks.
//	cancel    Wait for cancellation, and end without noting "done".
//	progress  Report the progress "1%", wait at the gate NAME-more, report 200 times "€", and wait at the gate.
//	async     Do the work in a coroutine. Only for Python.
//	fork      Fork a child that adds "ok NAME-child" with the inherited client. Fork another, and end it with SIGTERM.
//	          Wait until no child is left. Not for Go and Node.js.
//	retry     At the first attempt, wait at the gate, note "fail NAME", and ask the framework for a retry.
//	chain     Run "hold NAME" and then "ok NAME-next" as two jobs. Only for frameworks.
package fleet
