// Package task calls functions later, in workers. A task has a name and typed arguments:
//
//	var SendReceipt = task.New[Receipt]("send_receipt", task.Queue("mail"), task.MaxTries(5))
//
//	app := &task.App{Client: c}
//	SendReceipt.Enqueue(ctx, app, Receipt{Order: 7}) // in a producer
//
//	SendReceipt.Register(app, sendReceipt) // in a worker
//	app.Worker().RunUntilSignal(ctx)
//
// It is a layer on package client, and follows docs/reference/tasks.md. To read the code, start with task.go for the way to the broker,
// and with app.go for the way back. declare.go and apply.go have what an application sends at a deploy. A batch
// begins in batch.go, reaches a worker in batch_delivery.go, and goes on in batch_follower.go and batch_round.go. Steps begin in step.go, and
// step_journal.go keeps their state.
package task
